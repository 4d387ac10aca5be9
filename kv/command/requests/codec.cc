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

template <WireForm Form, class Message, std::size_t... Kinds>
std::string write_kind(const Message& message, bool* complete, std::index_sequence<Kinds...>) {
  wire_form::Writer<Form> writer(std::same_as<Message, Reply>);
  if (Form == WireForm::kTagged) writer.write(static_cast<std::uint8_t>(kTaggedMark));
  writer.write(static_cast<std::uint8_t>(message.index()));
  const bool known =
      ((message.index() == Kinds && (writer.write(std::get<Kinds>(message)), true)) || ...);
  if (complete != nullptr) *complete = known && writer.complete();
  return writer.finish();
}

template <WireForm Form, class Message>
std::string write_message(const Message& message, bool* complete = nullptr) {
  return write_kind<Form>(message, complete, std::make_index_sequence<kKindsIn<Form, Message>>());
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

template <class Message>
Result<Message> message_from(std::string_view bytes) {
  return wire_form_of(bytes) == WireForm::kTagged
             ? read_message<WireForm::kTagged, Message>(bytes.substr(1))
             : read_message<WireForm::kPositional, Message>(bytes);
}

}  // namespace

WireForm wire_form_of(std::string_view bytes) {
  return bytes.starts_with(kTaggedMark) ? WireForm::kTagged : WireForm::kPositional;
}

std::string encode_tagged(const Request& request) {
  return write_message<WireForm::kTagged>(request);
}

std::string encode_tagged(const Reply& reply) {
  return write_message<WireForm::kTagged>(reply);
}

std::optional<std::string> encode_positional(const Request& request) {
  bool complete = false;
  std::string bytes = write_message<WireForm::kPositional>(request, &complete);
  return complete ? std::optional(std::move(bytes)) : std::nullopt;
}

std::string encode_positional(const Reply& reply, bool* complete) {
  return write_message<WireForm::kPositional>(reply, complete);
}

std::string encode_for_peer(const Request& request) {
  std::optional<std::string> bytes = encode_positional(request);
  return bytes ? std::move(*bytes) : encode_tagged(request);
}

Result<Request> request_from(std::string_view bytes) {
  return message_from<Request>(bytes);
}

Result<Reply> reply_from(std::string_view bytes) {
  return message_from<Reply>(bytes);
}

}  // namespace cairn::kv
