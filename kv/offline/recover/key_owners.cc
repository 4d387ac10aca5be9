#include "kv/offline/recover/key_owners.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "kv/command/codec/lease_id.h"

namespace cairn::kv {
namespace {

/// Returns the epoch of the group's last finished handover that changed its keys.
std::uint32_t settled_epoch(const OwnershipPtr& state) {
  return state && state->frozen() ? state->handover.epoch_before : epoch_of(state);
}

}  // namespace

HashRanges ranges_held(const ClusterRecord& record, raft::GroupId group,
                       const OwnershipPtr& ownership) {
  if (ownership)
    return joined(ownership->owned.ranges,
                  ownership->frozen() ? ownership->handover.keys.ranges : HashRanges());
  const std::uint32_t count = record.partitions(), partition = partition_in(group);
  if (partition >= count) return {};
  return {{partition_start(partition, count),
           partition + 1 == count ? UINT64_MAX : partition_start(partition + 1, count) - 1}};
}

/// The higher epoch wins: a group that still holds a range that it gave away has missed that
/// handover, and so has the lower epoch.
RangesByGroup newest_holders(const ClusterRecord& record, const Ownerships& groups) {
  std::multimap<std::uint32_t, raft::GroupId, std::greater<>> newest_first;
  for (const auto& [group, state] : groups) newest_first.emplace(settled_epoch(state), group);
  RangesByGroup holders;
  HashRanges taken;
  for (const auto& [epoch, group] : newest_first) {
    holders[group] = without(ranges_held(record, group, groups.at(group)), taken);
    taken = joined(std::move(taken), holders[group]);
  }
  return holders;
}

bool handovers_agree(const ClusterRecord& record, const Ownerships& groups) {
  const auto state_of = [&groups](raft::GroupId group) {
    const auto found = groups.find(group);
    return found != groups.end() ? found->second : nullptr;
  };
  const PartitionMap map = record.partition_map();
  for (const PartitionMap::Partition& partition : map.partitions())
    if (settled_epoch(state_of(partition.group)) < partition.epoch) return false;
  const std::optional<Move>& move = record.resharding.move;
  const std::uint32_t latest = map.epoch() + (move ? 1 : 0);
  for (const auto& [group, state] : groups)
    if (state && state->handover.epoch > latest) return false;
  if (!move) return true;
  const OwnershipPtr giver = state_of(move->giver()), receiver = state_of(move->receiver());
  const bool accepted = settled_epoch(receiver) == latest;
  return accepted ? epoch_of(giver) == latest : settled_epoch(giver) != latest;
}

}  // namespace cairn::kv
