// Chooses the node that gets a group's requests, and sends single write attempts to it.
#pragma once

#include <cstddef>
#include <string>

#include "kv/cluster/membership.h"
#include "kv/node/hosting/peers/feature_levels.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/peer_requests.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/routes.h"

namespace cairn::kv {

class Router final : public Leaders {
 public:
  Router(const Lifecycle& life, const Membership& membership, Routes& routes,
         const ReplicaSet& replicas, const PeerLinks& links, PeerRequests& requests,
         FeatureLevels& levels)
      : life_(life),
        membership_(membership),
        routes_(routes),
        replicas_(replicas),
        links_(links),
        requests_(requests),
        levels_(levels) {}

  NodeNumber leader_of(raft::GroupId group) const override { return routes_.leader(group); }
  NodeNumber any_member(raft::GroupId group, unsigned attempt) const override;
  void redirected(raft::GroupId group, NodeNumber node, NodeNumber leader) override;
  bool left_behind(raft::GroupId group) const override;
  [[nodiscard]] std::string name_of(raft::GroupId group) const override;
  void name_local_cause(Error& error) const override;
  bool send_write(NodeNumber to, raft::GroupId group, const std::string& command, Micros deadline,
                  Written done) override;
  /// While this node is stalled or cannot apply fast enough, its followers send reads to leaders.
  void set_outrun(bool outrun) { outrun_ = outrun; }
  void set_stalled(bool stalled) { stalled_ = stalled; }

 private:
  bool propose_here(raft::GroupId group, const std::string& command, Micros deadline, Written done);

  const Lifecycle& life_;
  const Membership& membership_;
  Routes& routes_;
  const ReplicaSet& replicas_;
  const PeerLinks& links_;
  PeerRequests& requests_;
  FeatureLevels& levels_;
  std::size_t writes_under_way_ = 0;  // to peers
  bool outrun_ = false, stalled_ = false;
};

}  // namespace cairn::kv
