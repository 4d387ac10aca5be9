// Decides which groups this node should lead. Fitness comes first: a leader gives way to a fitter
// voter, and a node asks for no group whose leader is fitter. Among equals an operator's move
// holds, and otherwise the ring decides.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

#include "kv/cluster/membership.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/node/members/admin_calls.h"
#include "kv/node/peers/peer_links.h"
#include "kv/node/peers/replica_set.h"
#include "kv/node/replication/raft_driver.h"
#include "kv/node/runtime/node_runtime.h"
#include "kv/node/runtime/ticker.h"
#include "kv/replica/replica.h"

namespace cairn::kv {

[[nodiscard]] inline bool has_member(const std::vector<raft::NodeId>& members,
                                     raft::NodeId member) {
  return std::find(members.begin(), members.end(), member) != members.end();
}

class LeaderBalance {
 public:
  LeaderBalance(NodeRuntime& runtime, Ticker& ticker, const Membership& membership,
                const PartitionMap& map, const ReplicaSet& replicas, const PeerLinks& links,
                RaftDriver& driver, AdminCalls& admin)
      : runtime_(runtime),
        ticker_(ticker),
        membership_(membership),
        map_(map),
        replicas_(replicas),
        links_(links),
        driver_(driver),
        admin_(admin) {}

  /// Asks for this node's partitions once it has caught up and the record has stood for a while. It
  /// asks for each only once, so what an operator moves afterwards stays where it is.
  void ask_to_lead();
  /// Lets a voter that stays lead a group which this node is to leave. Returns true while that is
  /// under way. After a few attempts it gives up, and this node changes the members itself: the
  /// others may hand the leadership back every time, because they drain or lack room.
  [[nodiscard]] bool hand_over_first(Replica& replica, const raft::Status& status,
                                     const WantedGroup& wanted);

  void drain(bool on);
  [[nodiscard]] bool draining() const { return draining_; }
  /// Takes this node's present fitness, and spreads the groups led here over the fitter voters that
  /// are up to date. It runs a few times a second.
  void give_way_to_fitter(const Fitness& own);

 private:
  void ask_anew();
  void hand_leaders_over();
  /// Returns the voters that could take over now: those with the least handicap among the fitter.
  [[nodiscard]] std::vector<raft::NodeId> successors(const raft::Status& status) const;

  NodeRuntime& runtime_;
  Ticker& ticker_;
  const Membership& membership_;
  const PartitionMap& map_;
  const ReplicaSet& replicas_;
  const PeerLinks& links_;
  RaftDriver& driver_;
  AdminCalls& admin_;

  bool draining_ = false;
  Fitness own_;
  Micros as_fit_as_all_at_{0};                   // when no peer was last found to be fitter
  std::map<raft::GroupId, Micros> handed_over_;  // the time of the last attempt
  /// The attempts of hand_over_first() under the record of `leaving_epoch_`.
  std::map<raft::GroupId, unsigned> leaving_attempts_;
  std::uint64_t leaving_epoch_ = 0;
  std::uint64_t lead_epoch_ = 0;  // the record by which it asks
  std::uint32_t lead_next_ = 0;   // the next partition to ask for
  Micros lead_after_{0};
  bool asks_to_lead_ = false;
};

}  // namespace cairn::kv
