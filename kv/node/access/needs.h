// Checks the rights that a call needs (hazard A1). The needs of plain reads and writes are listed
// here, and those of a Request in its description (kv/command/requests).
#pragma once

#include <functional>
#include <optional>

#include "cairn/kv/error.h"
#include "kv/command/requests/need.h"
#include "kv/node/access/intent.h"
#include "kv/node/access/principal.h"

namespace cairn::kv {

/// Calls `visit` with each right that the request needs. If it needs none, every user may make it.
/// Returns false for an unknown request, which no user may make.
[[nodiscard]] bool for_each_need(const Intent& what, const std::function<void(const Need&)>& visit);

/// Returns kForbidden for the first need that the user does not meet. The error names no key.
[[nodiscard]] std::optional<Error> refuse_needs(const Principal& user, const Intent& what);

/// Says whether the request needs no credentials at all.
[[nodiscard]] bool is_public(const Intent& what);

}  // namespace cairn::kv
