// The intervals of a partition map on the wire.
#pragma once

#include <cstddef>
#include <utility>
#include <vector>

#include "kv/cluster/placement/partition_map.h"
#include "kv/native_protocol/door.capnp.h"

namespace cairn::kv::door {

/// Counts the intervals to send to a client: 0 for the initial map, which the client computes.
[[nodiscard]] inline std::size_t intervals_to_tell(const PartitionMap& map) {
  if (map.epoch() <= PartitionMap::kFoundingEpoch) return 0;
  std::size_t count = 0;
  for (const auto& partition : map.partitions()) count += partition.intervals.size();
  return count;
}

inline void fill_intervals(const PartitionMap& map, wire::Ownership::Builder to) {
  to.setEpoch(map.epoch());
  auto intervals = to.initIntervals(static_cast<capnp::uint>(intervals_to_tell(map)));
  for (capnp::uint partition = 0, next = 0; partition < map.size(); ++partition) {
    for (const auto& [first, last] : map.partitions()[partition].intervals) {
      auto interval = intervals[next++];
      interval.setFirst(first);
      interval.setLast(last);
      interval.setPartition(partition);
    }
  }
}

/// Reads the intervals into `map`, which must already have the right hash and number of partitions.
/// Returns false if they are not valid.
[[nodiscard]] inline bool read_intervals(wire::Ownership::Reader from, PartitionMap& map) {
  const auto intervals = from.getIntervals();
  if (intervals.size() > PartitionMap::kIntervalsMax) return false;
  std::vector<PartitionMap::Partition> partitions;
  for (const raft::GroupId group : map.groups()) partitions.push_back({.group = group});
  for (const wire::Interval::Reader one : intervals) {
    if (one.getPartition() >= partitions.size()) return false;
    partitions[one.getPartition()].intervals.push_back({one.getFirst(), one.getLast()});
  }
  const auto told = PartitionMap::make(from.getEpoch(), map.hash(), std::move(partitions));
  if (!told || told->epoch() <= PartitionMap::kFoundingEpoch) return false;
  map = *told;
  return true;
}

}  // namespace cairn::kv::door
