// Where a key lives and who leads there, as far as this node knows. Which nodes are wanted where is
// the cluster record's; leaders are hints, learned from the own replica, gossip and redirects,
// newest term first. Speaks of nodes, not of members.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/cluster/placement/partition_map.h"
#include "raft/types.h"

namespace cairn::kv {

class Routes {
 public:
  Routes() = default;
  /// The record changed: who leads is still known.
  void update(const ClusterRecord& record);

  /// The reference stays valid, and always shows the current map. Copy it to keep one epoch.
  [[nodiscard]] const PartitionMap& map() const { return map_; }
  /// Returns the map that the cluster began with.
  [[nodiscard]] const PartitionMap& founding_map() const { return founding_map_; }
  [[nodiscard]] std::uint32_t partitions() const { return map_.size(); }
  /// The epoch of the partition map, which commands carry.
  [[nodiscard]] std::uint32_t epoch() const { return map_.epoch(); }
  [[nodiscard]] raft::GroupId group_of(std::string_view key) const { return map_.group_of(key); }
  /// Nodes that are wanted there, with a vote; the first one is preferred as leader. While the
  /// group is on its way, others may hold it still.
  [[nodiscard]] const std::vector<raft::NodeId>& members(raft::GroupId group) const;
  /// Says whether the number of partitions is changing.
  [[nodiscard]] bool resharding() const { return resharding_; }
  /// Counts the groups besides the metadata group. The map may have fewer partitions.
  [[nodiscard]] std::size_t groups() const { return leads_.empty() ? 0 : leads_.size() - 1; }
  [[nodiscard]] bool known(raft::GroupId group) const;

  [[nodiscard]] raft::NodeId leader(raft::GroupId group) const;
  /// In which the leader was heard of last.
  [[nodiscard]] raft::Term term(raft::GroupId group) const;
  /// Word of a leader, any node of the cluster; older terms are ignored. A term of 0 is a hint
  /// without one (a redirect).
  void leads(raft::GroupId group, raft::Term term, raft::NodeId node);
  /// `node` is down or said it does not lead `group`.
  void forget(raft::GroupId group, raft::NodeId node);
  void forget(raft::NodeId node);

 private:
  struct Lead {
    raft::NodeId node = raft::kNobody;
    raft::Term term = 0;
  };
  PartitionMap map_, founding_map_;
  bool resharding_ = false;
  std::vector<NodeNumber> nodes_;                 // sorted
  std::vector<std::vector<NodeNumber>> members_;  // by group
  std::vector<Lead> leads_;                       // by group
};

}  // namespace cairn::kv
