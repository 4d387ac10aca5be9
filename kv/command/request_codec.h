// The bytes in which a Request and its Reply travel through the native door and between nodes. They
// are never stored. A value is its alternative's number and then its fields in order, so a new
// field needs a new version of the door's protocol and a new feature level.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"

namespace cairn::kv {

/// A request's stop token does not travel.
[[nodiscard]] std::string request_bytes(const Request& request);
[[nodiscard]] std::string reply_bytes(const Reply& reply);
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
