// Which groups a read asks while keys move between them, and when it may trust their answers. Both
// the node's map and the replica that answers may be out of date.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "kv/cluster/placement/partition_map.h"
#include "kv/node/replica/rpc/freshness.h"

namespace cairn::kv {

/// A group's last handover of keys, according to a partition map. If all groups answer with the
/// map's epochs, their answers cover each key exactly once.
struct LastHandover {
  std::uint32_t epoch = PartitionMap::kFoundingEpoch;
  Revision revision = 0;
};

[[nodiscard]] inline LastHandover last_handover(const PartitionMap& map, raft::GroupId group) {
  if (map.epoch() == PartitionMap::kFoundingEpoch) return {};
  const std::uint32_t partition = map.partition_of_group(group);
  if (partition == kNoPartition) return {};
  return {map.partitions()[partition].epoch, map.partitions()[partition].changed_at};
}

/// Raises `min_revision` to the revision of the group's last key transfer. Even an eventual read
/// must not use an older state, which lacks the transferred keys.
[[nodiscard]] inline Freshness fresh_since(const LastHandover& handover, Freshness fresh) {
  if (fresh.revision == 0) fresh.min_revision = std::max(fresh.min_revision, handover.revision);
  return fresh;
}

/// Returns the groups that have keys now, or with a `revision` other than 0, that may have had keys
/// then. These are always the first partitions, because partitions join and are emptied at the end
/// of the map.
[[nodiscard]] inline std::vector<raft::GroupId> groups_with_keys(const PartitionMap& map,
                                                                 Revision revision) {
  const auto had_none = [revision](const PartitionMap::Partition& one) {
    if (revision == 0) return one.intervals.empty();
    return revision < one.joined_at || (one.intervals.empty() && revision >= one.changed_at);
  };
  std::vector<raft::GroupId> groups = map.groups();
  while (groups.size() > 1 && had_none(map.partitions()[groups.size() - 1])) groups.pop_back();
  return groups;
}

[[nodiscard]] inline std::vector<raft::GroupId> serving_groups(const PartitionMap& map) {
  return groups_with_keys(map, 0);
}

/// Fails with kCompacted if some keys of that revision were in a partition that has left the map.
[[nodiscard]] inline Result<void> check_complete_at(const PartitionMap& map, Revision revision) {
  if (revision == 0 || revision >= map.complete_from()) return {};
  Error error(Errc::kCompacted, "revision is older than the history that is kept");
  error.revision = map.complete_from();
  return error;
}

}  // namespace cairn::kv
