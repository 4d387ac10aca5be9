// This node's place in the cluster, according to the newest cluster record that is durable here.
// Raft speaks of members and everything else of nodes; this class translates between them.
#pragma once

#include <cstdint>
#include <utility>

#include "kv/cluster/placement/cluster_record.h"
#include "kv/cluster/placement/member.h"

namespace cairn::kv {

class Membership {
 public:
  explicit Membership(NodeNumber self) : self_(self) {}

  void adopt(const ClusterRecord& record) { record_ = record; }
  /// Sets the member id from the cluster record. If the record lacks this `incarnation` of the data
  /// directory, the node counts as removed and keeps its member id of `generation`.
  void take_place(std::uint64_t incarnation, std::uint32_t generation) {
    const ClusterNode* me = record_.node(self_);
    const bool mine = me != nullptr && me->incarnation == incarnation;
    member_ = mine ? me->member() : member_id(self_, generation);
    removed_ = !mine;
  }
  /// Marks this node as removed. Returns false if it was removed already.
  bool lose_place() { return !std::exchange(removed_, true); }

  [[nodiscard]] NodeNumber self() const { return self_; }
  /// Returns the cluster record, whose epoch is 0 until this node belongs to a cluster.
  [[nodiscard]] const ClusterRecord& record() const { return record_; }
  /// Returns this node's Raft member id, which is the same in all groups and stays after removal.
  [[nodiscard]] raft::NodeId member() const { return member_; }
  [[nodiscard]] raft::NodeId active_member() const { return removed_ ? raft::kNobody : member_; }
  [[nodiscard]] bool removed() const { return removed_; }
  /// Says whether the node's id is gone too. A node whose directory was only replaced rejoins.
  [[nodiscard]] bool has_left() const { return removed_ && record_.node(self_) == nullptr; }
  /// Says whether the cluster record assigns a replica of the group to this node.
  [[nodiscard]] bool wants(raft::GroupId group) const { return record_.wants(group, member_); }

  /// Returns the node's member id, or kNobody if the cluster record lacks the node or the
  /// incarnation of its data directory.
  [[nodiscard]] raft::NodeId member_of(NodeNumber node) const {
    const ClusterNode* known = record_.node(node);
    return known == nullptr || known->incarnation == 0 ? raft::kNobody : known->member();
  }
  /// Whether messages for this member may be sent to its node.
  [[nodiscard]] bool is_member(raft::NodeId member) const {
    return member != raft::kNobody && member_of(node_of(member)) == member;
  }

 private:
  const NodeNumber self_;
  ClusterRecord record_;
  raft::NodeId member_ = raft::kNobody;
  bool removed_ = false;
};

}  // namespace cairn::kv
