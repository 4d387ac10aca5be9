#include "kv/cluster/placement/partition_map.h"

#include <algorithm>
#include <set>
#include <utility>

namespace cairn::kv {
namespace {

constexpr std::uint64_t kLastPosition = std::numeric_limits<std::uint64_t>::max();

Error invalid_map(const std::string& why) {
  return {Errc::kBadRequest, "the partition map is not valid: " + why};
}

Result<void> check_cover(std::vector<HashInterval> intervals) {
  std::sort(intervals.begin(), intervals.end(),
            [](const HashInterval& a, const HashInterval& b) { return a.first < b.first; });
  std::uint64_t next = 0;
  bool closed = false;
  for (const HashInterval& interval : intervals) {
    if (interval.last < interval.first) return invalid_map("an interval ends before it begins");
    if (closed || interval.first < next)
      return invalid_map("position " + std::to_string(interval.first) + " has two owners");
    if (interval.first > next) break;
    closed = interval.last == kLastPosition;
    next = interval.last + 1;
  }
  if (!closed) return invalid_map("position " + std::to_string(next) + " has no owner");
  return {};
}

}  // namespace

PartitionMap PartitionMap::founding(std::uint32_t count, const HashParams& hash) {
  std::vector<Partition> partitions;
  partitions.reserve(count);
  for (std::uint32_t p = 0; p < count; ++p) {
    const std::uint64_t last = p + 1 == count ? kLastPosition : partition_start(p + 1, count) - 1;
    partitions.push_back({p + 1, {{partition_start(p, count), last}}});
  }
  return {kFoundingEpoch, hash, std::move(partitions)};
}

Result<PartitionMap> PartitionMap::make(std::uint32_t epoch, const HashParams& hash,
                                        std::vector<Partition> partitions, Revision complete_from) {
  if (epoch < kFoundingEpoch) return invalid_map("its epoch must be at least 1");
  if (hash.id != kHashXxh3) return invalid_map("its hash function is unknown");
  if (partitions.size() > kPartitionsMax) return invalid_map("it has more than 4096 partitions");
  std::set<raft::GroupId> groups;
  bool past_serving = false;
  std::vector<HashInterval> intervals;
  for (const Partition& one : partitions) {
    const std::string name = "partition " + std::to_string(groups.size());
    if (one.group == kMetadataGroup || one.group > kGroupMax || !groups.insert(one.group).second)
      return invalid_map(name + " needs a group of its own, from 1 to 65535");
    if (std::exchange(past_serving, one.intervals.empty()) && !one.intervals.empty())
      return invalid_map(name + " follows one that has no interval");
    intervals.insert(intervals.end(), one.intervals.begin(), one.intervals.end());
    if (intervals.size() > kIntervalsMax) return invalid_map("it has more than 65536 intervals");
  }
  if (const auto covered = check_cover(std::move(intervals)); !covered) return covered.error();
  return PartitionMap(epoch, hash, std::move(partitions), complete_from);
}

PartitionMap::PartitionMap(std::uint32_t epoch, const HashParams& hash,
                           std::vector<Partition> partitions, Revision complete_from) {
  Data data{epoch, static_cast<std::uint32_t>(partitions.size()), hash, std::move(partitions)};
  for (std::uint32_t p = 0; p < data.size; ++p) {
    const raft::GroupId group = data.partitions[p].group;
    const HashRanges& intervals = data.partitions[p].intervals;
    if (!intervals.empty()) ++data.serving;
    if (group >= data.partition_by_group.size())
      data.partition_by_group.resize(std::size_t{group} + 1, kNoPartition);
    data.partition_by_group[group] = p;
    for (const HashInterval& interval : intervals) data.arcs.push_back({interval.last, p, group});
  }
  data.complete_from = complete_from;
  if (data.arcs.empty()) data.arcs.push_back({kLastPosition, 0, kNoGroup});
  std::sort(data.arcs.begin(), data.arcs.end(),
            [](const Arc& a, const Arc& b) { return a.last < b.last; });
  const auto count = static_cast<std::uint32_t>(data.arcs.size());
  for (std::uint32_t bucket = 0, arc = 0; bucket < count; ++bucket) {
    while (data.arcs[arc].last < partition_start(bucket, count)) ++arc;
    data.buckets.push_back(data.arcs[arc]);
  }
  data_ = std::make_shared<const Data>(std::move(data));
}

const PartitionMap::Arc& PartitionMap::arc_at(std::uint64_t position) const {
  const auto count = static_cast<std::uint32_t>(data_->buckets.size());
  const Arc& first = data_->buckets[partition_at(position, count)];
  if (position <= first.last) return first;
  return *std::partition_point(data_->arcs.begin(), data_->arcs.end(),
                               [position](const Arc& arc) { return arc.last < position; });
}

const PartitionMap::Arc& PartitionMap::arc_of(std::string_view key) const {
  if (data_->size <= 1) return data_->arcs.front();
  return arc_at(hash_bytes(hashed_part(key), data_->hash));
}

std::uint32_t PartitionMap::partition_of(std::string_view key) const {
  return arc_of(key).partition;
}

raft::GroupId PartitionMap::group_of(std::string_view key) const {
  return arc_of(key).group;
}

std::uint32_t PartitionMap::owner_of_position(std::uint64_t position) const {
  return arc_at(position).partition;
}

std::vector<raft::GroupId> PartitionMap::groups() const {
  std::vector<raft::GroupId> all;
  all.reserve(size());
  for (const Partition& partition : data_->partitions) all.push_back(partition.group);
  return all;
}

raft::GroupId PartitionMap::group_of_partition(std::uint32_t partition) const {
  return partition < size() ? data_->partitions[partition].group : kNoGroup;
}

std::uint32_t PartitionMap::partition_of_group(raft::GroupId group) const {
  return group < data_->partition_by_group.size() ? data_->partition_by_group[group] : kNoPartition;
}

std::string PartitionMap::group_name(raft::GroupId group) const {
  if (group == kMetadataGroup) return "the metadata group";
  const std::uint32_t partition = partition_of_group(group);
  return partition == kNoPartition ? "group " + std::to_string(group)
                                   : "partition " + std::to_string(partition);
}

bool operator==(const PartitionMap& a, const PartitionMap& b) {
  return a.data_ == b.data_ ||
         (a.epoch() == b.epoch() && a.hash() == b.hash() &&
          a.complete_from() == b.complete_from() && a.data_->partitions == b.data_->partitions);
}

}  // namespace cairn::kv
