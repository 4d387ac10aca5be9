// Says for which revisions a group's event log has the events of some keys. Events stay in the
// group where they happened, so the answer follows from the group's handovers.
#pragma once

#include <cstdint>

#include "cairn/kv/item.h"
#include "kv/command/util/range.h"

namespace cairn::kv {

struct Ownership;

inline constexpr Revision kOpenEnded = UINT64_MAX;

/// Returns the revision up to which no other group has events of these keys after `position`. It is
/// kOpenEnded if the group has served all of them since then, and still does.
[[nodiscard]] Revision owns_all_until(const Ownership& ownership, const KeyRange& keys,
                                      Revision position);

/// Returns the revision up to which the group has had none of these keys since `position`.
[[nodiscard]] Revision owns_none_until(const Ownership& ownership, const KeyRange& keys,
                                       Revision position);

}  // namespace cairn::kv
