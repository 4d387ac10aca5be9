// Detects replicas whose state has diverged. With each heartbeat in which something was applied,
// the replicas of a group say to its leader what their hash is, and hear whether it is the
// leader's. Whom a majority finds diverged is quarantined: that replica shows nothing and does not
// lead, but its log is sound, so it votes and acks, and no quorum is lost. People look at it (kvctl
// diff), and make it sound again from its leader (kvctl heal).
//
// Home executor. state_watch.h judges, state_views.h and state_repair.h compare key by key.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kv/cluster/placement/member.h"
#include "kv/cluster/placement/partition_map.h"
#include "kv/command/requests/codec.h"
#include "kv/node/repair/state_repair.h"
#include "kv/node/repair/state_views.h"
#include "kv/node/repair/state_watch.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/rpc/rpc.h"

namespace cairn::kv {

class States {
 public:
  /// Called when a replica is quarantined at an index. From then on nobody may get its state from
  /// this node, not even after a restart.
  using Quarantined = std::function<void(raft::GroupId, raft::Index)>;

  States(Runtime& runtime, const PartitionMap& map, PeerCalls& peers, const LocalReplicas& replicas,
         LocalData& data, NodeNumber self, Quarantined quarantined)
      : runtime_(runtime),
        map_(map),
        peers_(peers),
        replicas_(replicas),
        data_(data),
        quarantined_(std::move(quarantined)),
        self_(self),
        views_(runtime, replicas, data),
        repair_(runtime, peers, replicas, data) {}

  /// With each heartbeat, while the node serves.
  void say();
  /// What another node asks. False: it does not decode, and `done` is not kept.
  bool serve(NodeNumber from, RequestKind kind, std::string_view body, Micros deadline,
             const Callback<std::string>& done);
  /// A replica, here or elsewhere, with its leader's, key by key.
  void compare(const StateComparison& wish, Callback<StateReport> done);

  /// The scrubber has counted a group's records: by this they are not what the hash of that moment
  /// says.
  void counted(raft::GroupId group, const StateView& moment, const StateBuckets& by);

  /// A few times a second.
  void tick(bool disk_is_low);
  /// The group's state is about to be replaced, or to leave: what holds it back ends.
  void release(raft::GroupId group) { repair_.end(group); }
  void forget(raft::GroupId group);
  void forget_node(NodeNumber node) { watch_.forget_node(node); }
  /// Ends what this node wants to know.
  void end_comparison(const Error& error) { repair_.stop(error); }
  /// Ends what others read here.
  void stop_serving() { views_.stop(); }

  /// As far as this node knows, the state of the group is another at `node` than at its leader.
  [[nodiscard]] bool diverged(raft::GroupId group, NodeNumber node) const;
  /// For people: which states here are not as they should be.
  [[nodiscard]] std::vector<std::string> faults() const;
  [[nodiscard]] const StateWatch& watch() const { return watch_; }

 private:
  void hear(NodeNumber leader, std::string_view body);
  [[nodiscard]] std::string judge(NodeNumber from, const std::vector<StateWord>& words);
  void quarantine(Replica& replica, raft::Index index, const std::string& why);
  void compare_here(const StateComparison& wish, Callback<StateReport> done);
  void healed(raft::GroupId group, raft::Index index);

  struct Comparison {
    Callback<StateReport> done;
  };
  struct Said {
    StateMark mark;
    NodeNumber leader = 0;
    Micros at{0};
  };
  struct Differs {
    NodeNumber leader = 0;
    std::string what;
  };

  Runtime& runtime_;
  const PartitionMap& map_;
  PeerCalls& peers_;
  const LocalReplicas& replicas_;
  LocalData& data_;
  const Quarantined quarantined_;
  const NodeNumber self_;
  StateWatch watch_;  // of groups led here
  StateViews views_;
  StateRepair repair_;
  Waiters<Comparison> callers_{runtime_.waits(), WaitStage::kComparison, kNoWaitBound,
                               AtStall::kWaits, [](const Comparison&) {
                                 return Error(Errc::kTimeout,
                                              "the comparison did not end in time: compare again");
                               }};
  std::map<raft::GroupId, Said> said_;           // and found equal
  std::map<raft::GroupId, Differs> differs_;     // and nobody is known to be diverged
  std::map<raft::GroupId, raft::Index> healed_;  // at which: one count may be of before
  std::set<NodeNumber> words_under_way_;
  bool disk_was_low_ = false;
};

}  // namespace cairn::kv
