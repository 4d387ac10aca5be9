// The wire encoding of a Request and its Reply between clients and nodes. It is never stored.
// README.md describes the form. A request's stop token is not encoded.
#pragma once

#include <string>
#include <string_view>

#include "cairn/kv/request.h"

namespace cairn::kv {

[[nodiscard]] std::string encode_tagged(const Request& request);
[[nodiscard]] std::string encode_tagged(const Reply& reply);

/// Returns the refusal of a message in a form that only releases before 0.10.0 send.
[[nodiscard]] Error sender_is_too_old();

/// The error is kUpgradePending if the bytes have a form, a kind, a field or a value that this
/// build does not know and must not ignore, and kBadRequest if they are malformed.
[[nodiscard]] Result<Request> request_from(std::string_view bytes);
[[nodiscard]] Result<Reply> reply_from(std::string_view bytes);

}  // namespace cairn::kv
