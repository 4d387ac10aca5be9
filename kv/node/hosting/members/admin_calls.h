// Forwards an admin call from any node to the leader that decides it. A call is retried only if it
// is certain that no leader accepted it.
#pragma once

#include <cstdint>
#include <string>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "kv/cluster/membership.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/requests/admin_messages.h"
#include "kv/node/hosting/members/admin_service.h"
#include "kv/node/hosting/peers/peer_requests.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/peers/router.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/leader_calls.h"
#include "kv/node/replica/rpc/rpc.h"

namespace cairn::kv {

class AdminCalls final : public LeaderCalls {
 public:
  AdminCalls(const Runtime& runtime, const Lifecycle& life, const Membership& membership,
             const PartitionMap& map, const ReplicaSet& replicas, PeerRequests& requests,
             Router& router, AdminService& service);

  void change_members(const MemberChange& change, Micros deadline, Callback<MemberPlan> done);
  void reshard(const ReshardRequest& request, Micros deadline, Callback<ReshardPlan> done);
  void move_leader(const MoveLeaderRequest& request, Micros deadline, Callback<std::uint64_t> done);
  /// Sends one request to rejoin, and ignores the answer. Only the rejoining node retries, until
  /// the cluster record names it, so a node that has stopped meanwhile cannot replace a member.
  void rejoin(const RejoinRequest& request, Micros deadline);
  /// Says whether a change of members that this node has answered is not in its record yet.
  [[nodiscard]] bool awaits_record() const { return newest_change_ > membership_.record().epoch; }

 private:
  template <class Asked>
  void ask(RequestKind kind, raft::GroupId group, const Asked& asked, Micros deadline,
           Callback<typename Asked::Reply> done);
  NodeNumber target(const Call& call) const override;
  void send(const CallPtr& call, NodeNumber to) override;
  Error overdue(const Call& /*call*/) const override;
  Error given_up(const Call& call, const Error& why) const override;

  const Lifecycle& life_;
  const Membership& membership_;
  const PartitionMap& map_;
  const ReplicaSet& replicas_;
  PeerRequests& requests_;
  Router& router_;
  AdminService& service_;
  std::uint64_t newest_change_ = 0;
  unsigned rejoins_ = 0;  // varies the target while no leader is known
};

}  // namespace cairn::kv
