// Changes the membership of each group led here to match the cluster record. New members start as
// learners, and one joint-consensus change follows once they have caught up. A new leader resumes
// from the group's own configuration.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "kv/cluster/membership.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/hosting/members/leader_balance.h"
#include "kv/node/hosting/members/record_manager.h"
#include "kv/node/hosting/members/replica_manager.h"
#include "kv/node/hosting/peers/leader_gossip.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/snapshot/snapshot_streams.h"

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

  /// Takes at most one step of the membership change of a group that this node leads.
  void step(Replica& replica);
  /// Returns why each group's membership change is blocked. The text is empty if it is not.
  [[nodiscard]] const std::map<raft::GroupId, std::string>& stalled() const { return stalled_; }

 private:
  struct Catching {
    raft::Term term = 0;
    int rounds = 0;  // consecutive checks at which all wanted members were up to date
  };
  /// The high-water mark of a joining member's progress, so that a snapshot transfer that keeps
  /// restarting does not count as progress.
  struct Joiner {
    raft::Term term = 0;
    Micros advanced_at{0};
    raft::Index match = 0;
    std::uint64_t snapshot_bytes = 0;
  };
  /// Returns a joining node that has made no progress for a long time, whatever the cause, or 0.
  [[nodiscard]] NodeNumber find_stuck(raft::GroupId group, const raft::Status& status);
  /// Says whether every wanted member had all committed entries at several checks in a row.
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
