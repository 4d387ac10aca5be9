// The bytes of a change in the event log (kv/FORMAT.md).
#pragma once

#include <string>
#include <string_view>

#include "kv/engine/core/change_sink.h"

namespace cairn::kv {

void append_change(std::string& out, const ChangeView& change);

/// Reads the first change of `bytes` into `change` and moves `bytes` past it. Returns false, and
/// leaves `bytes` as they are, if they do not begin with a whole change.
[[nodiscard]] bool take_change(std::string_view& bytes, ChangeView& change);

}  // namespace cairn::kv
