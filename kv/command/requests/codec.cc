#include "kv/command/requests/codec.h"

#include <cstddef>
#include <utility>
#include <variant>

#include "kv/command/requests/requests.h"
#include "kv/command/requests/wire.h"

namespace cairn::kv {
namespace {

/// The first byte of a message in the tagged form. A message in the positional form begins with its
/// kind, which is below kPositionalKinds.
constexpr char kTaggedMark = '\x7F';
constexpr std::size_t kPositionalKinds = 8;

/// The lists of a message may take this much memory, plus a multiple of the message's size. Replies
/// need the larger multiple for long runs of small events.
constexpr std::size_t kListMemory = 16U << 20;
constexpr std::size_t kRequestGrowthMax = 8, kReplyGrowthMax = 32;

template <WireForm Form, class Message>
constexpr std::size_t kKindsIn =
    Form == WireForm::kTagged ? std::variant_size_v<Message> : kPositionalKinds;

template <class Message>
std::string write_message(const Message& message) {
  wire_form::Writer writer(std::same_as<Message, Reply>);
  writer.write(static_cast<std::uint8_t>(kTaggedMark));
  writer.write(static_cast<std::uint8_t>(message.index()));
  std::visit([&writer](const auto& one) { writer.write(one); }, message);
  return writer.finish();
}

template <class Message, class Reader, std::size_t... Kinds>
void read_kind(Reader& reader, Message& message, std::index_sequence<Kinds...>) {
  std::uint8_t kind = 0;
  reader.read(kind);
  if (!((kind == Kinds && (reader.read(message.template emplace<Kinds>()), true)) || ...))
    reader.unknown("kind", kind);
}

template <WireForm Form, class Message>
Result<Message> read_message(std::string_view bytes) {
  constexpr bool kIsReply = std::same_as<Message, Reply>;
  wire_form::Reader<Form> reader(
      bytes, kListMemory + bytes.size() * (kIsReply ? kReplyGrowthMax : kRequestGrowthMax));
  Result<Message> message;
  read_kind(reader, *message, std::make_index_sequence<kKindsIn<Form, Message>>());
  if (reader.done()) return message;
  const std::string what = kIsReply ? "the answer" : "the request";
  if (Form == WireForm::kPositional || reader.unknown().empty())
    message = Error(Errc::kBadRequest, what + " cannot be read");
  else
    message = Error(Errc::kUpgradePending, what + " has the unknown " + reader.unknown() +
                                               ": upgrade the " + (kIsReply ? "client" : "node"));
  return message;
}

}  // namespace

std::string encode_tagged(const Request& request) {
  return write_message(request);
}

std::string encode_tagged(const Reply& reply) {
  return write_message(reply);
}

Result<Request> request_from(std::string_view bytes) {
  if (!bytes.starts_with(kTaggedMark)) return read_message<WireForm::kPositional, Request>(bytes);
  return read_message<WireForm::kTagged, Request>(bytes.substr(1));
}

Result<Reply> reply_from(std::string_view bytes) {
  if (!bytes.starts_with(kTaggedMark)) return Error(Errc::kBadRequest, "the answer cannot be read");
  return read_message<WireForm::kTagged, Reply>(bytes.substr(1));
}

}  // namespace cairn::kv
