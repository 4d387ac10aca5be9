// Decides which groups this node should lead. LeaderRank comes first: a leader yields to a
// better-ranked voter, and a node never asks to replace a better-ranked leader. Among equal ranks,
// an operator's choice comes first, then the preferred node or zone unless it is on probation, and
// then the order of the hash ring.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/cluster/membership.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/node/hosting/members/admin_calls.h"
#include "kv/node/hosting/peers/leader_gossip.h"
#include "kv/node/hosting/peers/link_monitor.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/probation.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/replication/raft_driver.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/replica/member/replica.h"

namespace cairn::kv {

[[nodiscard]] inline bool has_member(const std::vector<raft::NodeId>& members,
                                     raft::NodeId member) {
  return std::find(members.begin(), members.end(), member) != members.end();
}

class LeaderBalance {
 public:
  LeaderBalance(NodeRuntime& runtime, Ticker& ticker, const Membership& membership,
                const PartitionMap& map, const ReplicaSet& replicas, const PeerLinks& links,
                const LinkMonitor& monitor, PeerCalls& peers, LeaderGossip& gossip,
                RaftDriver& driver, AdminCalls& admin)
      : runtime_(runtime),
        ticker_(ticker),
        membership_(membership),
        map_(map),
        replicas_(replicas),
        links_(links),
        monitor_(monitor),
        peers_(peers),
        gossip_(gossip),
        driver_(driver),
        admin_(admin) {}

  /// Asks to lead the partitions that this node is meant to lead, once the node has caught up and
  /// the cluster record has been unchanged for a while. It asks again if it loses one.
  void ask_to_lead();
  [[nodiscard]] bool has_asked_for_all() const {
    return lead_epoch_ == membership_.record().epoch && lead_next_ >= map_.serving() &&
           !asks_to_lead_;
  }
  /// Transfers leadership at an operator's request, and tells the new leader to keep it.
  void move(const MoveLeaderRequest& request, Micros deadline, Callback<std::uint64_t> done);
  /// Keeps this node as the group's leader, overriding the preferred leader and the ring order.
  /// This lasts until the node loses the leadership or the preference settings change.
  void keep_lead(raft::GroupId group);
  /// Hands the leadership of a group that this node is to leave to a voter that stays. Returns true
  /// while that is in progress. After a few attempts it gives up, and this node changes the members
  /// itself: the others may hand the leadership back every time, because they drain or lack room.
  [[nodiscard]] bool hand_over_first(Replica& replica, const raft::Status& status,
                                     const WantedGroup& wanted);

  void drain(bool on);
  [[nodiscard]] bool draining() const { return draining_; }
  /// Returns how much the settings prefer this node as a leader. Returns kNone while a link is
  /// broken, and until the node has been ready for kPreferenceAfter.
  [[nodiscard]] Fitness::Preference preference() const;
  /// Records this node's fitness, and transfers its leaderships to up-to-date voters of better
  /// rank. Runs a few times a second. `holds_others_up` means that this node's compactions delay
  /// other leaders; voters of equal rank then qualify too, unless their flushes are behind.
  void give_way_to_fitter(const Fitness& own, bool holds_others_up);
  /// Stops following a leader whose links do not reach a majority, if another voter's do. Such a
  /// leader cannot even hand over.
  void abandon_cut_off_leaders();

 private:
  void ask_anew();
  [[nodiscard]] bool should_ask_for(std::uint32_t partition) const;
  /// Schedules another round of requests if another node leads a partition of this one. The wait
  /// grows each time, so that a node that keeps losing does not keep disturbing its groups.
  void check_for_lost_leads();
  /// Says whether this node is a caught-up voter in every group that the record assigns to it.
  [[nodiscard]] bool holds_its_share() const;
  void follow_preference();
  void rank_self();
  /// Returns a peer's rank. A peer's faults count at once, but this node's only if they persist, so
  /// a brief difference moves no leader. Values that the peer does not report equal this node's.
  [[nodiscard]] LeaderRank rank_of(NodeNumber peer) const;
  /// Returns the node's leader preference, or kNone for a peer in backoff after failing as leader.
  [[nodiscard]] Fitness::Preference preference_of(NodeNumber node) const;
  /// Starts a backoff (Probation) for a preferred peer that loses a leadership, whatever the cause.
  void watch_preferred_leaders();
  void hand_leaders_over();
  /// Returns the voter with the highest leader preference. Hash ring order breaks ties.
  [[nodiscard]] raft::NodeId favourite(raft::GroupId group) const;
  /// Says whether the group is handing keys to another group. A new leader would restart the copy.
  [[nodiscard]] bool gives_keys(raft::GroupId group) const;
  /// Says whether a voter should lead the group instead of this node.
  [[nodiscard]] bool goes_before(NodeNumber other, const Replica& led) const;
  /// Returns the best-ranked voters that should lead instead of this node, and could take over now.
  [[nodiscard]] std::vector<raft::NodeId> successors(const Replica& led,
                                                     const raft::Status& status) const;

  NodeRuntime& runtime_;
  Ticker& ticker_;
  const Membership& membership_;
  const PartitionMap& map_;
  const ReplicaSet& replicas_;
  const PeerLinks& links_;
  const LinkMonitor& monitor_;
  PeerCalls& peers_;
  LeaderGossip& gossip_;
  RaftDriver& driver_;
  AdminCalls& admin_;

  bool draining_ = false, holds_others_up_ = false;
  Fitness own_;
  LeaderRank rank_;
  Micros fastest_sync_{0};                      // the shortest log sync among all responsive nodes
  std::map<NodeNumber, Probation> probations_;  // This node's own probation delays ask_to_lead().
  /// The last known leader of each group, and how much it was preferred.
  std::map<raft::GroupId, std::pair<NodeNumber, Fitness::Preference>> leaders_;
  std::optional<Micros> ready_since_;                // when all local replicas had first caught up
  std::pair<std::uint64_t, std::string> preferred_;  // leader_node and leader_zone, as last seen
  std::map<raft::GroupId, Micros> followed_at_;      // when this node last did not lead the group
  Micros fast_enough_at_{0};  // when this node's disk last was no slower than rank_.slowness
  std::map<raft::GroupId, Micros> handed_over_;  // when a leadership transfer was last tried
  /// Counts each group's hand_over_first() attempts during cluster record epoch `leaving_epoch_`.
  std::map<raft::GroupId, unsigned> leaving_attempts_;
  std::uint64_t leaving_epoch_ = 0;
  std::uint64_t lead_epoch_ = 0;  // the epoch of the record that ask_to_lead() follows
  std::uint32_t lead_next_ = 0;   // the next partition to ask for
  Micros lead_after_{0}, check_leads_at_{0};
  Probation lost_leads_;
  bool asks_to_lead_ = false;
};

}  // namespace cairn::kv
