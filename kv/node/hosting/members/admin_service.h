// Executes admin calls on the leader of the group concerned. AdminCalls forwards them here.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "kv/cluster/membership.h"
#include "kv/cluster/placement/cluster_change.h"
#include "kv/command/requests/admin_messages.h"
#include "kv/node/hosting/disk/node_directory.h"
#include "kv/node/hosting/members/leader_transfers.h"
#include "kv/node/hosting/members/record_manager.h"
#include "kv/node/hosting/members/replica_manager.h"
#include "kv/node/hosting/peers/leader_gossip.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/replica/rpc/rpc.h"

namespace cairn::kv {

class AdminService {
 public:
  AdminService(const Lifecycle& life, const Membership& membership, const Routes& routes,
               const ReplicaSet& replicas, const PeerLinks& links, LeaderGossip& gossip,
               ReplicaManager& manager, RecordManager& records, LeaderTransfers& transfers,
               const NodeRuntime& runtime, const NodeDirectory& directory)
      : life_(life),
        membership_(membership),
        routes_(routes),
        replicas_(replicas),
        links_(links),
        gossip_(gossip),
        manager_(manager),
        records_(records),
        transfers_(transfers),
        runtime_(runtime),
        directory_(directory) {}

  /// Serves an admin call. Returns false if the body does not decode, and otherwise calls `done`
  /// once. A refusal with kNoLeader means that the call had no effect.
  bool serve(RequestKind kind, std::string_view body, Micros deadline,
             const std::function<void(RpcReply)>& done);

 private:
  template <class Asked>
  bool serve_as(std::string_view body, Micros deadline, const std::function<void(RpcReply)>& done);
  void decide(const MemberChange& asked, Micros deadline, Callback<MemberPlan> done);
  void decide(const ReshardRequest& request, Micros deadline, Callback<ReshardPlan> done);
  void decide(const RejoinRequest& request, Micros deadline, Callback<RejoinRequest::Reply> done);
  void decide(const MoveLeaderRequest& request, Micros deadline, Callback<PartitionLeader> done) {
    transfers_.begin(request, deadline, std::move(done));
  }
  /// Leaves out the listed nodes that are members already, so that adding them still succeeds.
  [[nodiscard]] std::vector<NewMember> not_added_yet(std::vector<NewMember> added) const;
  [[nodiscard]] PlanFacts plan_facts() const;
  [[nodiscard]] std::vector<std::string> warnings_of(const ClusterRecord& next) const;

  const Lifecycle& life_;
  const Membership& membership_;
  const Routes& routes_;
  const ReplicaSet& replicas_;
  const PeerLinks& links_;
  LeaderGossip& gossip_;
  ReplicaManager& manager_;
  RecordManager& records_;
  LeaderTransfers& transfers_;
  const NodeRuntime& runtime_;
  const NodeDirectory& directory_;
};

}  // namespace cairn::kv
