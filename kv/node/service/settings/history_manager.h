// Background maintenance by a partition's leader. It proposes the settings of Options::history,
// expires old versions while nobody writes, counts the items that predate the usage counters, and
// ends the revision gap after a restore or a recovery. It also raises the leader's revision for
// kClose commands, and maintains the table of per-user resources (holdings).
#pragma once

#include <chrono>
#include <map>
#include <optional>

#include "cairn/kv/status.h"
#include "kv/command/codec/command.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/feature_levels.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/samples.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/replica/routing/routes.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class HistoryManager {
 public:
  HistoryManager(const Lifecycle& life, NodeRuntime& runtime, const Routes& routes,
                 NodeStorage& storage, const ReplicaSet& replicas, FeatureLevels& levels,
                 ReplicaHost& driver);

  /// Proposes any maintenance that is due in the groups led here. Runs a few times a second.
  void tick();
  void options_changed() {
    for (auto& [group, duty] : duties_) duty.suggested_in = duty.limits_in = 0;
  }
  /// Returns the highest revision known not to lie in the future: the last revision of the current
  /// millisecond (revisions encode time), or the newest revision that this node has heard of.
  [[nodiscard]] Revision present() const;
  void add_status(NodeStatus& out) const;
  void add_metrics(Samples& out) const;

 private:
  struct Duty {
    raft::Term suggested_in = 0;
    raft::Term limits_in = 0;  // the term in which per-user limits were proposed or confirmed
    bool busy = false;         // a maintenance command is in flight
    Micros rests_until{0};
  };

  [[nodiscard]] std::chrono::milliseconds revisions_ahead() const;
  void before_proposal(Replica& leader, const Command& command);
  void suggest_settings(Replica& leader);
  void warn_of_unused_options(raft::GroupId group);
  void propose_limits(Replica& leader);
  /// Proposes the command, and sets `done_in` back to 0 if it does not take effect.
  void propose_ahead(Replica& leader, Command command, raft::Term& done_in);
  [[nodiscard]] std::optional<Command> next_task(const Replica& leader);
  void propose_task(raft::GroupId group, Command command);

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const Routes& routes_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  FeatureLevels& levels_;
  ReplicaHost& driver_;
  std::map<raft::GroupId, Duty> duties_;
  bool has_compared_options_ = false;
};

}  // namespace cairn::kv
