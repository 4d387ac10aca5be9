// A recovery may keep one group's side of a handover and lose the other's. Then keys would have two
// owners or none, so such survivors are refused.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/engine/core/ownership.h"

namespace cairn::kv {

/// The epochs of the last handovers in a group's state.
struct HandoversReached {
  std::uint32_t begun = 0;
  std::uint32_t frozen = PartitionMap::kFoundingEpoch, done = PartitionMap::kFoundingEpoch;

  void note(const Ownership& state) {
    begun = state.handover.epoch;
    frozen = state.epoch;
    done = state.frozen() ? state.handover.epoch_before : state.epoch;
  }
};

[[nodiscard]] inline Result<void> check_handovers(
    const ClusterRecord& record, std::map<raft::GroupId, HandoversReached> groups) {
  const PartitionMap map = record.partition_map();
  const auto lacks = [&map](raft::GroupId group) {
    return Error(Errc::kConfiguration, "in these directories " + map.group_name(group) +
                                           " lacks a handover of keys that another group has: name "
                                           "another survivor too, or restore a backup");
  };
  for (const PartitionMap::Partition& partition : map.partitions())
    if (groups[partition.group].done < partition.epoch) return lacks(partition.group);
  const std::optional<Move>& move = record.resharding.move;
  const std::uint32_t latest = map.epoch() + (move ? 1 : 0);
  for (const auto& [group, reached] : groups)
    if (reached.begun > latest) return lacks(kMetadataGroup);
  if (!move) return {};
  const HandoversReached giver = groups[move->giver()], receiver = groups[move->receiver()];
  if (giver.done == latest && receiver.done != latest) return lacks(move->receiver());
  if (receiver.done == latest && giver.frozen != latest) return lacks(move->giver());
  return {};
}

}  // namespace cairn::kv
