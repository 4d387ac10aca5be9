// The bytes in which a Request and its Reply travel through the native door and between nodes. They
// are never stored. A value is its alternative's number and then its fields in order, so a new
// field needs a new version of the door's protocol and a new feature level. The flags that came
// with version 4 follow the fields as one byte, which is left out while none is set.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"

namespace cairn::kv {

/// The version of the door's protocol that added lists of leases and locks, and the other requests
/// and answers of feature level 5.
inline constexpr std::uint16_t kListsProtocol = 4;

/// Returns the lowest version of the door's protocol whose nodes understand the request.
[[nodiscard]] std::uint16_t first_protocol_of(const Request& request);

/// A request's stop token does not travel.
[[nodiscard]] std::string request_bytes(const Request& request);
/// For a client below kListsProtocol it leaves out those flags and the ttls of items.
[[nodiscard]] std::string reply_bytes(const Reply& reply, std::uint16_t protocol = kListsProtocol);
/// These return nullopt for bytes that the functions above cannot have written.
[[nodiscard]] std::optional<Request> request_from(std::string_view bytes);
[[nodiscard]] std::optional<Reply> reply_from(std::string_view bytes);

/// Returns how long the request may take beyond wait_of().
[[nodiscard]] Timeout timeout_of(const Request& request);
/// Returns how long the request asks to wait for a lock or for events.
[[nodiscard]] std::chrono::milliseconds wait_of(const Request& request);
/// Says whether the action changes users, roles or tokens.
[[nodiscard]] bool is_change(AuthRequest::Action action);
/// Says whether the request may change replicated state, so that its outcome can be unknown.
[[nodiscard]] bool may_write(const Request& request);

}  // namespace cairn::kv
