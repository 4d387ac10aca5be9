// Encodes and decodes any message of messages.h, as protobuf or as the JSON of etcd's gateway.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "http/etcd/wire/messages.h"

namespace cairn::http::etcd::wire {

enum class Format { kProtobuf, kJson };

/// A decoded message holds its input's strings, and some 200 bytes for each element of a list.
struct DecodeLimits {
  std::size_t depth = 64;        // of messages in messages; a nested transaction takes two levels
  std::size_t elements = 65536;  // of all lists together
};

struct DecodeError {
  std::string what;
  bool too_large = false;  // The input is over a limit, and may be well formed.
};

void encode_protobuf(std::string& out, const MessageType& type, const void* message);
void encode_json(std::string& out, const MessageType& type, const void* message);
[[nodiscard]] std::optional<DecodeError> decode_protobuf(std::string_view bytes,
                                                         const MessageType& type, void* message,
                                                         const DecodeLimits& limits);
[[nodiscard]] std::optional<DecodeError> decode_json(std::string_view text, const MessageType& type,
                                                     void* message, const DecodeLimits& limits);

/// Appends the message to `out`.
template <class Message>
void encode(std::string& out, Format format, const Message& message) {
  (format == Format::kJson ? encode_json : encode_protobuf)(out, Message::kType, &message);
}

/// Fills a newly made message. Unknown fields are skipped, as both formats demand, but an unknown
/// value of an enumeration is an error. Empty input is a message with no field set.
template <class Message>
[[nodiscard]] std::optional<DecodeError> decode(std::string_view input, Format format,
                                                Message& message, const DecodeLimits& limits = {}) {
  const auto decoder = format == Format::kJson ? decode_json : decode_protobuf;
  return decoder(input, Message::kType, &message, limits);
}

/// The body of a JSON stream holds several requests. This returns the size of the first, with the
/// space before it, or nothing if it is not complete. It checks nothing: decode() does that.
[[nodiscard]] std::optional<std::size_t> first_json_message_size(std::string_view text);

}  // namespace cairn::http::etcd::wire
