// Transfers a partition's leadership to a requested node, and reports the outcome.
#pragma once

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

 private:
  struct Transfer {
    raft::GroupId group = 0;
    raft::NodeId to = 0;
    raft::Term term = 0;  // in which it has started; 0 while its target catches up
    Micros end_by{0};
    Callback<PartitionLeader> done;
    Micros start_by{0};
  };

  void start_or_wait(Transfer transfer);
  void recheck();
  [[nodiscard]] static Error not_taken_over(const Transfer& transfer);

  NodeRuntime& runtime_;
  const Membership& membership_;
  const PartitionMap& map_;
  const ReplicaSet& replicas_;
  const PeerLinks& links_;
  const States& states_;

  Waiters<Transfer> transfers_{runtime_.waits(), WaitStage::kLeaderTransfer,
                               kNoWaitBound,     AtStall::kWaits,
                               not_taken_over,   [this] { recheck(); }};
};

}  // namespace cairn::kv
