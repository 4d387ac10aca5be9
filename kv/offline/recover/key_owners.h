// Decides which group owns which keys when the groups' states date from different times. A recovery
// may keep one side of a handover and lose the other, so keys may have two owners or none.
#pragma once

#include <map>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/engine/core/ownership.h"

namespace cairn::kv {

/// Each group's key ownership, which is null if no keys have ever moved to or from the group.
using Ownerships = std::map<raft::GroupId, OwnershipPtr>;
using RangesByGroup = std::map<raft::GroupId, HashRanges>;

/// Returns the hash ranges of which a group has all keys, including those frozen for a transfer.
[[nodiscard]] HashRanges ranges_held(const ClusterRecord& record, raft::GroupId group,
                                     const OwnershipPtr& ownership);
/// Assigns each hash range that any group holds to the group with the newest copy of that range.
[[nodiscard]] RangesByGroup newest_holders(const ClusterRecord& record, const Ownerships& groups);
/// Says whether the groups' ownerships fit the record without any repair.
[[nodiscard]] bool handovers_agree(const ClusterRecord& record, const Ownerships& groups);

[[nodiscard]] inline HashRanges common_ranges(const HashRanges& a, const HashRanges& b) {
  return without(a, without(a, b));
}

}  // namespace cairn::kv
