// Gossips who leads each group, and which epoch of the cluster record its membership matches. It
// keeps the routes current, from gossip and from the elections of local replicas.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "kv/cluster/membership.h"
#include "kv/node/hosting/peers/disk_load.h"
#include "kv/node/hosting/peers/link_graph.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/forwarder.h"
#include "kv/node/replica/routing/routes.h"

namespace cairn::kv {

class LeaderGossip {
 public:
  /// What a group's leader reports.
  struct Reached {
    std::uint64_t epoch = 0;  // the group has the members that this epoch's record wants
    raft::Term term = 0;
    std::uint64_t bytes = 0;  // the size of the group's data
  };

  LeaderGossip(NodeRuntime& runtime, const Membership& membership, Routes& routes,
               const ReplicaSet& replicas, PeerLinks& links, PeerCalls& calls, Forwarder& forwarder)
      : runtime_(runtime),
        membership_(membership),
        routes_(routes),
        replicas_(replicas),
        links_(links),
        calls_(calls),
        forwarder_(forwarder) {}
  void set_groups(std::size_t count) {
    reached_.resize(count);
    voices_.resize(count);
  }

  void send();
  /// Says whether a change should be sent now, ahead of the next periodic gossip.
  [[nodiscard]] bool due() const { return due_; }
  void heard(NodeNumber from, const net::Gossip& word);
  /// Sets the fitness that this node reports in its gossip.
  void announce(const Fitness& fitness) {
    due_ =
        due_ || fitness.handicap != fitness_.handicap || fitness.preference != fitness_.preference;
    fitness_ = fitness;
  }
  void announce(const LinkGraph::Report& broken_links) {
    if (std::exchange(broken_links_, broken_links) != broken_links) due_ = true;
  }
  void announce_ready(bool ready) { unready_ = !ready; }
  /// Sends this node's disk load and blocked groups to each peer whose copy is out of date.
  void announce(const DiskLoad& load);
  /// Returns the load that this node, or a peer that answers, last reported.
  [[nodiscard]] DiskLoad disk_load(NodeNumber node) const;
  void on_raft_event(const Replica& replica, const raft::Event& event);

  /// Records that an operator chose this node as the group's leader in `term`. 0 clears the mark.
  void announce_moved(raft::GroupId group, raft::Term term) {
    moved_in_[group] = term;
    due_ = true;
  }
  /// Says whether the replica's present leader is an operator's choice.
  [[nodiscard]] bool was_moved(const Replica& replica) const {
    const auto moved = moved_in_.find(replica.group());
    return moved != moved_in_.end() && moved->second == replica.core().term();
  }

  /// Notes the progress of a group that this node leads.
  void announce(raft::GroupId group, const Reached& reached) {
    reached_[group] = reached;
    due_ = true;
  }
  void announce_bytes(raft::GroupId group, std::uint64_t bytes) { reached_[group].bytes = bytes; }
  /// Records the joining node that makes no progress in a group led here, or 0 for none.
  void announce_stuck(raft::GroupId group, NodeNumber node) { voices_[group].stuck = node; }
  [[nodiscard]] NodeNumber stuck(raft::GroupId group) const { return voices_[group].stuck; }
  /// Says whether this node leads the group, or another node has recently said that it does.
  [[nodiscard]] bool is_led(raft::GroupId group) const;
  /// Says whether the group's membership change waits for a new member that is down.
  [[nodiscard]] bool is_blocked(raft::GroupId group) const;
  [[nodiscard]] const Reached& reached(raft::GroupId group) const { return reached_[group]; }
  [[nodiscard]] bool reached_everywhere(std::uint64_t epoch) const;
  /// Says whether the metadata group's leader has recently reported that it uses this epoch.
  [[nodiscard]] bool confirms(std::uint64_t epoch) const;
  [[nodiscard]] std::uint64_t leader_changes() const { return leader_changes_; }
  /// Counts the terms in which the group's replica here has known a leader.
  [[nodiscard]] std::uint64_t leaders_seen(raft::GroupId group) const {
    const auto seen = leaders_seen_.find(group);
    return seen == leaders_seen_.end() ? 0 : seen->second.count;
  }

 private:
  struct Voice {
    std::optional<Micros> at{};
    NodeNumber of = 0;
    NodeNumber stuck = 0;
  };

  NodeRuntime& runtime_;
  const Membership& membership_;
  Routes& routes_;
  const ReplicaSet& replicas_;
  PeerLinks& links_;
  PeerCalls& calls_;
  Forwarder& forwarder_;

  std::vector<Reached> reached_;  // by group
  std::vector<Voice> voices_;     // what other leaders last reported, by group
  std::map<raft::GroupId, raft::Term> moved_in_;
  Fitness fitness_;
  DiskLoad disk_load_;
  LinkGraph::Report broken_links_;
  bool unready_ = true;
  bool due_ = false;
  std::uint64_t metadata_voice_epoch_ = 0;
  Micros metadata_voice_at_{0};
  std::uint64_t leader_changes_ = 0;
  struct LeadersSeen {
    raft::Term newest = 0;
    std::uint64_t count = 0;
  };
  std::map<raft::GroupId, LeadersSeen> leaders_seen_;
};

}  // namespace cairn::kv
