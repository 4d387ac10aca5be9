// Moves each group that this node leads to the members that the cluster record wants. New members
// start as learners, and one joint change follows once they hold everything. A new leader continues
// from the group's own configuration.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "kv/cluster/membership.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/members/leader_balance.h"
#include "kv/node/members/record_manager.h"
#include "kv/node/members/replica_manager.h"
#include "kv/node/peers/leader_gossip.h"
#include "kv/node/runtime/node_runtime.h"
#include "kv/replica/replica.h"
#include "kv/replica/snapshot_streams.h"

namespace cairn::kv {

class Reconciler {
 public:
  Reconciler(const NodeRuntime& runtime, const Membership& membership, LeaderGossip& gossip,
             const SnapshotOutbox& outbox, ReplicaManager& manager, RecordManager& records,
             LeaderBalance& balance)
      : runtime_(runtime),
        membership_(membership),
        gossip_(gossip),
        outbox_(outbox),
        manager_(manager),
        records_(records),
        balance_(balance) {}

  /// Takes at most one step in a group that this node leads.
  void step(Replica& replica);
  /// Tells operators why groups do not move on. A text is empty if nothing is in the way.
  [[nodiscard]] const std::map<raft::GroupId, std::string>& stalled() const { return stalled_; }

 private:
  struct Catching {
    raft::Term term = 0;
    int rounds = 0;  // successive looks at which all wanted members were up to date
  };
  /// How far a member has come on its way into a group, at its furthest. So a snapshot that
  /// restarts again and again counts as no progress.
  struct Joiner {
    raft::Term term = 0;
    Micros advanced_at{0};
    raft::Index match = 0;
    std::uint64_t snapshot_bytes = 0;
  };
  /// Returns a node that is to join the group and has long not advanced, whatever the cause, or 0.
  [[nodiscard]] NodeNumber find_stuck(raft::GroupId group, const raft::Status& status);
  /// Whether every wanted member has held what is committed at several looks in a row.
  [[nodiscard]] bool caught_up(const Replica& led, const raft::Status& status,
                               const WantedGroup& wanted);
  void change_group(Replica& replica, const raft::Configuration& to);

  const NodeRuntime& runtime_;
  const Membership& membership_;
  LeaderGossip& gossip_;
  const SnapshotOutbox& outbox_;
  ReplicaManager& manager_;
  RecordManager& records_;
  LeaderBalance& balance_;

  std::map<raft::GroupId, Catching> catching_;
  std::map<raft::GroupId, std::map<raft::NodeId, Joiner>> joiners_;
  std::map<raft::GroupId, std::string> stalled_;
};

}  // namespace cairn::kv
