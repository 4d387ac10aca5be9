#include "kv/node/watch/ownership_interval.h"

#include <algorithm>

#include "kv/engine/core/ownership.h"

namespace cairn::kv {
namespace {

/// Returns the keys that the group owned at `position`. Frozen keys count as owned.
EngineResult<HashedKeys> keys_held_at(const Ownership& ownership, Revision position) {
  return ownership.owned_at(ownership.frozen() ? std::min(position, ownership.handover.frozen_at)
                                               : position);
}

Revision next_handover_of(const Ownership& ownership, const KeyRange& keys, Revision position) {
  for (const Ownership::Change& change : ownership.changes)
    if (change.revision > position &&
        HashedKeys{ownership.owned.hash, change.ranges}.contains_any(keys))
      return change.revision;
  const bool frozen = ownership.frozen() && ownership.handover.keys.contains_any(keys);
  return frozen ? ownership.handover.frozen_at : kOpenEnded;
}

}  // namespace

Revision owns_all_until(const Ownership& ownership, const KeyRange& keys, Revision position) {
  const bool is_recent = ownership.changes.empty() || ownership.changes.back().revision <= position;
  if (is_recent && ownership.owned.contains_all(keys)) return kOpenEnded;
  const auto held = keys_held_at(ownership, position);
  return held && held->contains_all(keys) ? next_handover_of(ownership, keys, position) : position;
}

Revision owns_none_until(const Ownership& ownership, const KeyRange& keys, Revision position) {
  const auto held = keys_held_at(ownership, position);
  return held && !held->contains_any(keys) ? next_handover_of(ownership, keys, position) : position;
}

}  // namespace cairn::kv
