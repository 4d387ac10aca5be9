// Transfers a partition's leadership to a requested node, and reports the outcome.
#pragma once

#include <list>

#include "cairn/kv/members.h"
#include "kv/cluster/membership.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/repair/states.h"

namespace cairn::kv {

class LeaderTransfers {
 public:
  LeaderTransfers(NodeRuntime& runtime, const Membership& membership, const PartitionMap& map,
                  const ReplicaSet& replicas, const PeerLinks& links, const States& states)
      : runtime_(runtime),
        membership_(membership),
        map_(map),
        replicas_(replicas),
        links_(links),
        states_(states) {}

  /// Starts a transfer. This node must lead the partition. Since a transfer stops the writes, it
  /// first waits briefly for the target to catch up, and otherwise fails with kNotCaughtUp.
  void begin(const MoveLeaderRequest& request, Micros deadline, Callback<PartitionLeader> done);
  void tick();
  void end_all(const Error& error);
  [[nodiscard]] bool waited_for() const { return !under_way_.empty() || !waiting_.empty(); }

 private:
  struct Transfer {
    raft::GroupId group = 0;
    raft::NodeId to = 0;
    raft::Term term = 0;
    Micros deadline{0};
    Callback<PartitionLeader> done;
    Micros start_by{0};
  };

  void start_or_wait(Transfer transfer);

  NodeRuntime& runtime_;
  const Membership& membership_;
  const PartitionMap& map_;
  const ReplicaSet& replicas_;
  const PeerLinks& links_;
  const States& states_;

  std::list<Transfer> under_way_;
  std::list<Transfer> waiting_;  // for their targets to catch up
};

}  // namespace cairn::kv
