#include "kv/node/service/reshard_bounds.h"

#include <algorithm>
#include <map>
#include <string>

#include "kv/cluster/placement/disk_needs.h"
#include "kv/command/codec/holdings.h"
#include "kv/command/requests/health.h"

namespace cairn::kv {
namespace {

/// The database and the log each store about this many extra bytes with every item.
constexpr double kBytesPerItem = 64;

double share_of(const KeyMove& move) {
  HashRanges ranges;
  for (const IntervalView& interval : move.intervals)
    ranges.push_back({interval.first, interval.last});
  return kv::share_of(ranges);
}

ClusterRecord placed_for(ClusterRecord record, std::uint32_t count) {
  record.resharding.map = record.partition_map();
  record.resharding.wanted = count;
  record.groups.resize(std::max<std::size_t>(record.groups.size(), count + 1));
  place_groups(record);
  return record;
}

std::vector<NodeNumber> holders_of(const ClusterRecord& record, std::uint32_t partition) {
  const WantedGroup& group = record.groups[partition + 1];
  std::vector<NodeNumber> nodes;
  for (const auto* members : {&group.voters, &group.learners})
    for (const raft::NodeId member : *members) nodes.push_back(node_of(member));
  return nodes;
}

/// Warns if a merge would take a partition over its limits on history, leases, locks and the like.
/// Fewer partitions then share the same load, each with the same limits. The estimate extrapolates
/// from the partitions on this node.
void warn_of_merged_bounds(const Services& parts, ReshardPlan& plan) {
  HoldingAmounts held{}, room{};
  std::uint64_t history_max = 0;
  double share = 0;
  for (const PartitionMap::Partition& partition : parts.routes.map().partitions()) {
    const Replica* const here = parts.replicas.find(partition.group);
    if (here == nullptr || !here->has_state()) continue;
    const HoldingsReport report = parts.storage.engine().holdings(partition.group, false);
    for (std::size_t kind = 0; kind < held.size(); ++kind) held.at(kind) += report.total.at(kind);
    room = report.room;
    history_max = parts.storage.engine().maintenance(partition.group).history.bytes_max;
    share += kv::share_of(partition.intervals);
  }
  if (share == 0) return;
  room[kHeldIdempotencyKeys] = parts.runtime.options().idempotency_keys_max;
  room[kHeldAnswerBytes] = parts.runtime.options().limits.answer_bytes_max;
  const auto check = [&](std::uint64_t here, std::uint64_t most, const std::string& words,
                         const char* advice) {
    const auto each = static_cast<std::uint64_t>(static_cast<double>(here) / share / plan.to);
    if (most != 0 && each > most)
      plan.warnings.push_back("a partition would hold about " + std::to_string(each) +
                              " of at most " + std::to_string(most) + " " + words + ": " + advice);
  };
  // Sessions are not checked: each is in every partition that its client uses, so they do not sum.
  for (const HoldingKind kind :
       {kHeldIdempotencyKeys, kHeldAnswerBytes, kHeldLeases, kHeldLocks, kHeldLockBytes})
    check(held.at(kind), room.at(kind), kHoldingKinds.at(kind).words,
          kHoldingKinds.at(kind).advice);
  check(parts.storage.engine().metrics().history_bytes, history_max, "bytes of history",
        "raise history_bytes_max, or the past will reach back less far");
}

}  // namespace

bool keeps_history(const Services& parts) {
  for (const auto& [group, replica] : parts.replicas)
    if (group != kMetadataGroup && replica->has_state() && parts.storage.has_engine())
      return parts.storage.engine().maintenance(group).history.window.count() > 0;
  return parts.runtime.options().history.count() > 0;
}

/// Keys that a source partition deletes do not count as freed: only a compaction returns the space.
void add_disk_needs(const ClusterRecord& record, const PrefixUsage& all, bool history,
                    ReshardPlan& plan) {
  if (plan.moves.empty()) return;
  const ClusterRecord placed = placed_for(record, plan.to);
  const double total =
      static_cast<double>(all.bytes) + kBytesPerItem * static_cast<double>(all.keys);
  struct Growth {
    double stored = 0, logged = 0;
  };
  std::map<NodeNumber, Growth> growth;
  const PartitionMap map = record.partition_map();
  for (std::uint32_t partition = 0; partition < map.serving(); ++partition)
    for (const NodeNumber node : holders_of(placed, partition))
      if (!record.wants(partition + 1, record.node(node)->member()))
        growth[node].stored += total * kv::share_of(map.partitions()[partition].intervals);
  for (const KeyMove& move : plan.moves) {
    const double bytes = total * share_of(move);
    for (const NodeNumber node : holders_of(placed, move.to)) {
      growth[node].stored += bytes;
      growth[node].logged += bytes;
    }
    if (history)
      for (const NodeNumber node : holders_of(placed, move.from)) growth[node].stored += bytes;
  }
  for (const auto& [node, grows] : growth)
    plan.disks.push_back({node, disk_needed(static_cast<std::uint64_t>(grows.stored),
                                            static_cast<std::uint64_t>(grows.logged))});
}

void add_warnings(const Services& parts, ReshardPlan& plan) {
  for (DiskPlan& disk : plan.disks) {
    disk.room_bytes = parts.disk_load(disk.node).room;
    if (disk.room_bytes && disk.needed_bytes > *disk.room_bytes)
      plan.warnings.push_back(health::room_warning(disk));
  }
  const ClusterRecord& record = parts.membership.record();
  const auto nodes = static_cast<std::size_t>(std::ranges::count_if(
      record.nodes, [](const ClusterNode& node) { return !node.learner && !node.vacated; }));
  if (auto many = health::partitions_warning(plan.to, record.replicas, nodes))
    plan.warnings.push_back(std::move(*many));
  if (plan.to < plan.from && parts.storage.has_engine()) warn_of_merged_bounds(parts, plan);
}

}  // namespace cairn::kv
