#include "kv/cluster/placement/resharding.h"

#include <algorithm>

namespace cairn::kv {
namespace {

/// At most this many groups are created in advance, so a cancelled resharding leaves few idle ones.
constexpr std::uint32_t kGroupsAhead = 32;

std::vector<PartitionMap::Partition> partitions_of(const PartitionMap& map) {
  return {map.partitions().begin(), map.partitions().end()};
}

bool found_groups(ClusterRecord& record, std::uint32_t partitions, const NodeIsUp& is_up) {
  ClusterRecord next = record;
  next.groups.resize(std::size_t{partitions} + 1);
  place_groups(next);
  const auto lives = [&](raft::NodeId member) {
    return !is_up || is_up(*next.node(node_of(member)));
  };
  for (std::size_t group = record.groups.size(); group < next.groups.size(); ++group) {
    const std::vector<raft::NodeId>& voters = next.groups[group].voters;
    if (2 * std::ranges::count_if(voters, lives) <= std::ssize(voters)) return false;
    next.resharding.founders.push_back(voters);
  }
  record = std::move(next);
  return true;
}

/// Begins the next move or ends the resharding, and returns false if neither is possible now. No
/// move begins during a membership change, which can finish only while the record is unchanged.
bool take_next_step(ClusterRecord& record, const NodeIsUp& is_up) {
  Resharding& state = record.resharding;
  if (state.wanted == 0 || state.move) return false;
  std::optional<Move> move = next_move(record.partition_map(), state.wanted);
  if (!move) {
    state.wanted = 0;
    place_groups(record);
    return true;
  }
  if (!record.settled()) return false;
  if (move->receiver() >= record.groups.size() &&
      !found_groups(record, std::min(state.wanted, move->to + kGroupsAhead), is_up))
    return false;
  state.move = std::move(move);
  return true;
}

}  // namespace

PartitionMap after_move(const PartitionMap& map, const Move& move, Revision accepted) {
  std::vector<PartitionMap::Partition> all = partitions_of(map);
  if (move.to == all.size()) all.push_back({.group = move.receiver(), .joined_at = accepted});
  all[move.from].intervals = without(all[move.from].intervals, move.ranges);
  all[move.to].intervals = joined(all[move.to].intervals, move.ranges);
  for (const std::uint32_t changed : {move.from, move.to}) {
    all[changed].epoch = map.epoch() + 1;
    all[changed].changed_at = accepted;
  }
  return PartitionMap::make(map.epoch() + 1, map.hash(), std::move(all), map.complete_from())
      .value();
}

Result<ClusterRecord> with_partitions(const ClusterRecord& now, std::uint32_t count) {
  if (count == 0 || count > kPartitionsMax)
    return Error(Errc::kBadRequest, "the number of partitions must be from 1 to 4096");
  const PartitionMap map = now.partition_map();
  if (count == (now.resharding.wanted != 0 ? now.resharding.wanted : map.serving()))
    return Error(Errc::kUnchanged, "that number of partitions is wanted already");
  ClusterRecord next = now;
  ++next.epoch;
  next.resharding.map = map;
  next.resharding.wanted = count;
  next.resharding.moves_done = 0;
  next.resharding.surplus = surplus_of(map, count);
  // Place the replicas now: they move most cheaply before their partitions get more keys.
  if (count < next.groups.size() || map.serving() + 1 < next.groups.size()) place_groups(next);
  if (next.resharding.move) next.resharding.move->cancelled = true;
  return next;
}

std::optional<ClusterRecord> with_next_step(const ClusterRecord& now, const NodeIsUp& is_up) {
  if (now.resharding.wanted == 0 || now.resharding.move) return std::nullopt;
  ClusterRecord next = now;
  ++next.epoch;
  if (!take_next_step(next, is_up)) return std::nullopt;
  return next;
}

/// Raises the map's epoch even for a cancelled handover, since the epoch is its id in the logs.
ClusterRecord with_move_ended(const ClusterRecord& now, Revision accepted, const NodeIsUp& is_up) {
  ClusterRecord next = now;
  ++next.epoch;
  const PartitionMap map = now.partition_map();
  const Move move = std::exchange(next.resharding.move, std::nullopt).value();
  next.resharding.map = accepted != 0 ? after_move(map, move, accepted)
                                      : PartitionMap::make(map.epoch() + 1, map.hash(),
                                                           partitions_of(map), map.complete_from())
                                            .value();
  if (!move.cancelled) ++next.resharding.moves_done;
  take_next_step(next, is_up);
  return next;
}

ClusterRecord without_last_partition(const ClusterRecord& now) {
  ClusterRecord next = now;
  ++next.epoch;
  const PartitionMap map = now.partition_map();
  std::vector<PartitionMap::Partition> all = partitions_of(map);
  const Revision complete_from = std::max(map.complete_from(), all.back().changed_at);
  all.pop_back();
  next.resharding.map =
      PartitionMap::make(map.epoch() + 1, map.hash(), std::move(all), complete_from).value();
  return next;
}

}  // namespace cairn::kv
