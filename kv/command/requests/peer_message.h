// Writes and reads a message between peers in the tagged form (README.md).
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "cairn/kv/error.h"
#include "kv/command/requests/wire.h"

namespace cairn::kv {

template <HasFieldList T>
[[nodiscard]] std::string encode_peer_message(const T& message, bool is_reply = false) {
  wire_form::Writer writer(is_reply);
  writer.write(message);
  return writer.finish();
}

/// Fails with kUpgradePending if a newer node has set a field that must not be skipped.
template <HasFieldList T>
[[nodiscard]] Result<T> decode_peer_message(std::string_view bytes) {
  constexpr std::size_t kListMemoryMax = 64U << 20;
  T message;
  wire_form::Reader reader(bytes, kListMemoryMax);
  reader.read(message);
  if (reader.done()) return message;
  if (reader.unknown().empty())
    return Error(Errc::kBadRequest, "the message of a peer cannot be read");
  return Error(Errc::kUpgradePending,
               "a node does not know the " + reader.unknown() + ": upgrade all nodes");
}

}  // namespace cairn::kv
