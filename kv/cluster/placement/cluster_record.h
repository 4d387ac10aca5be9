// The cluster record: who the nodes are and who is wanted where. The metadata group holds it, each
// node keeps the newest it has seen; it changes as a whole, from one epoch to the next. What a
// group's members really are is said by that group's own configuration alone (hazard M8).
#pragma once

#include <boost/system/result.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/cluster/placement/member.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/codec/command.h"

namespace cairn::kv {

inline constexpr std::size_t kNodesMax = 256;
inline constexpr std::uint32_t kReplicasMax = 7;
inline constexpr std::size_t kNodeAddressBytesMax = 255;
inline constexpr std::size_t kClusterRecordBytesMax = 4u << 20;
inline constexpr std::size_t kObstacleBytesMax = 255;
inline constexpr std::size_t kMetadataMembersMax = 5;
/// From here on the cluster may move replicas by itself (healing.h).
inline constexpr FeatureLevel kHealingLevel = kSixthLevel;

inline constexpr const char* kZoneForm = "must be at most 63 letters, digits, '-', '_' and '.'";
[[nodiscard]] bool valid_zone(std::string_view zone);

struct ClusterNode {
  enum class State : std::uint8_t {
    kJoining = 1,  // not everything that is wanted of it is there yet
    kActive = 2,
    kLeaving = 3,  // wanted nowhere; dropped from the record once no group names it
  };
  NodeNumber id = 0;
  std::uint32_t generation = 0;
  std::uint64_t incarnation = 0;  // of its directory; 0: not met yet
  std::string peer;               // "host:port"; empty: founded alone, without a network
  State state = State::kActive;
  bool learner = false;  // takes part without a vote, until it is promoted
  std::string zone{};    // empty: a zone of its own
  bool vacated = false;  // It stayed down, so it gets no replicas while the others suffice.

  [[nodiscard]] raft::NodeId member() const { return member_id(id, generation); }
  friend bool operator==(const ClusterNode&, const ClusterNode&) = default;
};

/// The wanted members of a group.
struct WantedGroup {
  std::vector<raft::NodeId> voters;  // the preferred leader first
  std::vector<raft::NodeId> learners;
  friend bool operator==(const WantedGroup&, const WantedGroup&) = default;
};

/// The record says how far the copy of a handover is.
inline constexpr FeatureLevel kMoveProgressLevel = kEighthLevel;

/// A handover of keys between two partitions. It leads to the map with the next epoch.
struct Move {
  std::uint32_t from = 0;
  std::uint32_t to = 0;
  HashRanges ranges{};
  bool cancelled = false;  // It is to be undone, unless the receiver has accepted it.
  /// The giver's leader reports these three now and then.
  std::uint64_t copied_bytes = 0;
  std::string obstacle{};
  std::uint8_t percent = 0;  // of the copy; below 100

  [[nodiscard]] raft::GroupId giver() const { return from + 1; }
  [[nodiscard]] raft::GroupId receiver() const { return to + 1; }
  friend bool operator==(const Move&, const Move&) = default;
};

/// It is all empty until the number of partitions first changes, which needs feature level 5.
struct Resharding {
  std::optional<PartitionMap> map{};
  std::uint32_t wanted = 0;      // the number of partitions; 0 unless a change is under way
  std::uint32_t moves_done = 0;  // towards that number
  std::optional<Move> move{};
  /// The first voters of each group that is younger than the cluster. Groups are never removed, so
  /// no group is founded twice.
  std::vector<std::vector<raft::NodeId>> founders{};
  std::uint64_t surplus = 0;  // surplus_of() the map when the number was asked for
  friend bool operator==(const Resharding&, const Resharding&) = default;
};

struct ClusterRecord {
  std::uint64_t epoch = 0;  // 1: as founded; +1 with each change. 0: none
  std::uint64_t cluster_id = 0;
  HashParams hash;
  std::uint32_t replicas = 0;
  std::vector<ClusterNode> nodes;   // sorted by id
  std::vector<WantedGroup> groups;  // by group; 0 is the metadata group
  Resharding resharding{};
  /// The cluster has moved replicas by itself, so the ring no longer says where they belong.
  bool spreads = false;

  /// Returns the number that the cluster was founded with.
  [[nodiscard]] std::uint32_t partitions() const {
    return groups.empty()
               ? 0
               : static_cast<std::uint32_t>(groups.size() - 1 - resharding.founders.size());
  }
  /// Partition p is always in group p + 1. Further groups may wait for keys.
  [[nodiscard]] PartitionMap partition_map() const {
    return resharding.map ? *resharding.map : PartitionMap::founding(partitions(), hash);
  }
  /// Returns null for a group that is as old as the cluster.
  [[nodiscard]] const std::vector<raft::NodeId>* founders_of(raft::GroupId group) const {
    return group > partitions() ? &resharding.founders.at(group - partitions() - 1) : nullptr;
  }
  /// Returns how many partitions serve or are wanted, as far as they have groups yet.
  [[nodiscard]] std::size_t busy_partitions() const;
  /// Returns the feature level that a node needs to read it.
  [[nodiscard]] FeatureLevel level() const {
    if (resharding.move && resharding.move->percent != 0) return kMoveProgressLevel;
    if (spreads) return kHealingLevel;
    return resharding.map ? kReshardingLevel : has_zones() ? kZonesLevel : kFirstLevel;
  }
  [[nodiscard]] bool has_zones() const;
  /// Null: no such node.
  [[nodiscard]] const ClusterNode* node(NodeNumber id) const;
  /// The wanted members of `group` include this one.
  [[nodiscard]] bool wants(raft::GroupId group, raft::NodeId member) const;
  /// No node joins or leaves.
  [[nodiscard]] bool settled() const;
  friend bool operator==(const ClusterRecord&, const ClusterRecord&) = default;
};

/// A cluster's id as people see it: 16 hexadecimal digits.
[[nodiscard]] std::string cluster_text(std::uint64_t cluster_id);

/// In range and free of contradictions: decode gives nothing else.
[[nodiscard]] bool valid_cluster_record(const ClusterRecord& record);

/// kv/FORMAT.md has the bytes. Throws std::logic_error for a record that is not valid.
[[nodiscard]] std::string encode_cluster_record(const ClusterRecord& record);
/// Total.
[[nodiscard]] boost::system::result<ClusterRecord> decode_cluster_record(std::string_view bytes);

/// Returns the command to the metadata group that makes this record the next one.
[[nodiscard]] Command set_cluster_command(const ClusterRecord& record);

/// Decides where every group is wanted, among the nodes that do not leave. `groups` keeps its size.
/// A record that older releases can read gets their table, which is the ring's. Any other keeps its
/// replicas where they are, as far as zones and an even load allow. Groups without keys go to the
/// nodes of a serving partition, so that they have a majority whenever that has one.
void place_groups(ClusterRecord& record);

}  // namespace cairn::kv
