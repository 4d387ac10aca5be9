#include "kv/command/requests/codec.h"

#include <cstddef>
#include <utility>
#include <variant>

#include "kv/command/requests/requests.h"
#include "kv/command/requests/wire.h"

namespace cairn::kv {
namespace {

/// The first byte of a message. Releases before 0.10.0 may begin a request with its kind instead.
constexpr char kTaggedMark = '\x7F';
constexpr unsigned char kUntaggedKinds = 8;

/// The lists of a message may take this much memory, plus a multiple of the message's size. Replies
/// need the larger multiple for long runs of small events.
constexpr std::size_t kListMemory = 16U << 20;
constexpr std::size_t kRequestGrowthMax = 8, kReplyGrowthMax = 32;

template <class Message>
std::string write_message(const Message& message) {
  wire_form::Writer writer(std::same_as<Message, Reply>);
  writer.write(static_cast<std::uint8_t>(kTaggedMark));
  writer.write(static_cast<std::uint8_t>(message.index()));
  std::visit([&writer](const auto& one) { writer.write(one); }, message);
  return writer.finish();
}

template <class Message, std::size_t... Kinds>
void read_kind(wire_form::Reader& reader, Message& message, std::index_sequence<Kinds...>) {
  std::uint8_t kind = 0;
  reader.read(kind);
  if (!((kind == Kinds && (reader.read(message.template emplace<Kinds>()), true)) || ...))
    reader.unknown("kind", kind);
}

template <class Message>
Result<Message> read_message(std::string_view bytes) {
  constexpr bool kIsReply = std::same_as<Message, Reply>;
  wire_form::Reader reader(
      bytes, kListMemory + bytes.size() * (kIsReply ? kReplyGrowthMax : kRequestGrowthMax));
  Result<Message> message;
  read_kind(reader, *message, std::make_index_sequence<std::variant_size_v<Message>>());
  if (reader.done()) return message;
  const std::string what = kIsReply ? "the answer" : "the request";
  if (reader.unknown().empty())
    message = Error(Errc::kBadRequest, what + " cannot be read");
  else
    message = Error(Errc::kUpgradePending, what + " has the unknown " + reader.unknown() +
                                               ": upgrade the " + (kIsReply ? "client" : "node"));
  return message;
}

}  // namespace

Error sender_is_too_old() {
  return Error(Errc::kUpgradePending,
               "this version does not run beside nodes of 0.9.0 or earlier: stop all nodes for the "
               "upgrade, or roll to 0.10.0 first");
}

std::string encode_tagged(const Request& request) {
  return write_message(request);
}

std::string encode_tagged(const Reply& reply) {
  return write_message(reply);
}

Result<Request> request_from(std::string_view bytes) {
  if (bytes.starts_with(kTaggedMark)) return read_message<Request>(bytes.substr(1));
  if (!bytes.empty() && static_cast<unsigned char>(bytes[0]) < kUntaggedKinds)
    return sender_is_too_old();
  return Error(Errc::kBadRequest, "the request cannot be read");
}

Result<Reply> reply_from(std::string_view bytes) {
  if (!bytes.starts_with(kTaggedMark)) return Error(Errc::kBadRequest, "the answer cannot be read");
  return read_message<Reply>(bytes.substr(1));
}

}  // namespace cairn::kv
