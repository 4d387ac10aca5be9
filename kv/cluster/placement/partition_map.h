// The partition map says which partition owns each position on the hash circle, and which Raft
// group holds each partition. It is an immutable value: a change is a new map with a higher epoch.
// Copies are cheap, and any thread may read one.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/cluster/placement/hash.h"
#include "kv/cluster/placement/hash_ranges.h"
#include "raft/types.h"

namespace cairn::kv {

inline constexpr raft::GroupId kMetadataGroup = 0;
inline constexpr raft::GroupId kNoGroup = std::numeric_limits<raft::GroupId>::max();
inline constexpr std::uint32_t kNoPartition = std::numeric_limits<std::uint32_t>::max();

class PartitionMap {
 public:
  static constexpr std::uint32_t kFoundingEpoch = 1;
  static constexpr raft::GroupId kGroupMax = 65'535;
  static constexpr std::size_t kIntervalsMax = 65'536;

  struct Partition {
    raft::GroupId group = kNoGroup;
    /// The hashes that the partition owns. A partition with none stays in the map for a while,
    /// because it still holds lease records and the history of its former keys.
    HashRanges intervals{};
    /// The epoch and the revision of the partition's last handover.
    std::uint32_t epoch = kFoundingEpoch;
    Revision changed_at = 0;
    Revision joined_at = 0;  // The partition had no keys before this revision.
    friend bool operator==(const Partition&, const Partition&) = default;
  };

  /// The map of a node that has no cluster yet. It maps every key to partition 0 and to kNoGroup.
  PartitionMap() : PartitionMap(founding(0, {})) {}
  /// Returns the map that a cluster begins with: equal intervals in the order of the partitions,
  /// and group p + 1 for partition p. Stored data depends on it, so it never changes.
  [[nodiscard]] static PartitionMap founding(std::uint32_t count, const HashParams& hash);
  /// Fails with kBadRequest unless the intervals cover the circle exactly once, each partition has
  /// a group of its own, and those without keys come last. A partition's number is its index.
  [[nodiscard]] static Result<PartitionMap> make(std::uint32_t epoch, const HashParams& hash,
                                                 std::vector<Partition> partitions,
                                                 Revision complete_from = 0);

  [[nodiscard]] std::uint32_t epoch() const { return data_->epoch; }
  [[nodiscard]] const HashParams& hash() const { return data_->hash; }
  [[nodiscard]] std::span<const Partition> partitions() const { return data_->partitions; }
  [[nodiscard]] std::uint32_t size() const { return data_->size; }
  /// Returns the number of partitions that have keys. These always come first in the map.
  [[nodiscard]] std::uint32_t serving() const { return data_->serving; }
  /// Returns the revision before which some keys were in partitions that have left the map.
  [[nodiscard]] Revision complete_from() const { return data_->complete_from; }
  /// Returns the groups of all partitions, in the order of the partitions.
  [[nodiscard]] std::vector<raft::GroupId> groups() const;

  [[nodiscard]] std::uint32_t partition_of(std::string_view key) const;
  [[nodiscard]] raft::GroupId group_of(std::string_view key) const;
  [[nodiscard]] std::uint32_t owner_of_position(std::uint64_t position) const;

  /// Returns kNoGroup if there is no such partition.
  [[nodiscard]] raft::GroupId group_of_partition(std::uint32_t partition) const;
  /// Returns kNoPartition for the metadata group, and for any other group without a partition.
  [[nodiscard]] std::uint32_t partition_of_group(raft::GroupId group) const;
  /// Names a group in a message: "partition 3" or "the metadata group".
  [[nodiscard]] std::string group_name(raft::GroupId group) const;

  friend bool operator==(const PartitionMap& a, const PartitionMap& b);

 private:
  /// An interval with its owner. It begins where the previous arc ends.
  struct Arc {
    std::uint64_t last = 0;
    std::uint32_t partition = 0;
    raft::GroupId group = kNoGroup;
  };
  struct Data {
    std::uint32_t epoch = 0;
    std::uint32_t size = 0;
    HashParams hash;
    std::vector<Partition> partitions;
    std::vector<std::uint32_t> partition_by_group;
    std::vector<Arc> arcs;  // sorted
    /// A lookup table with one equal slice of the circle for each arc. Each bucket holds the arc at
    /// its start. In a cluster's initial map that is its only arc, so a lookup never searches.
    std::vector<Arc> buckets;
    std::uint32_t serving = 0;
    Revision complete_from = 0;
  };

  PartitionMap(std::uint32_t epoch, const HashParams& hash, std::vector<Partition> partitions,
               Revision complete_from = 0);
  [[nodiscard]] const Arc& arc_of(std::string_view key) const;
  [[nodiscard]] const Arc& arc_at(std::uint64_t position) const;

  std::shared_ptr<const Data> data_;
};

}  // namespace cairn::kv
