// Watches which nodes are up, and passes that to the planner of kv/cluster/placement/healing.h.
// Every node does so for its status, but only the metadata group's leader proposes the plan.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/status.h"
#include "kv/cluster/membership.h"
#include "kv/cluster/placement/healing.h"
#include "kv/node/hosting/disk/stall_monitor.h"
#include "kv/node/hosting/members/leader_balance.h"
#include "kv/node/hosting/members/record_manager.h"
#include "kv/node/hosting/peers/leader_gossip.h"
#include "kv/node/hosting/peers/peer_links.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/samples.h"

namespace cairn::kv {

class Healer {
 public:
  Healer(NodeRuntime& runtime, const Membership& membership, const StallMonitor& stalls,
         const PeerLinks& links, const LeaderGossip& gossip, RecordManager& records,
         const LeaderBalance& balance)
      : runtime_(runtime),
        membership_(membership),
        stalls_(stalls),
        links_(links),
        gossip_(gossip),
        records_(records),
        balance_(balance) {}

  /// watch() records which nodes have gone down or come up, and reconcile() proposes the resulting
  /// moves of replicas. Both run a few times a second.
  void watch();
  void reconcile();

  [[nodiscard]] std::vector<HealingStatus> statuses() const;
  /// Says whether a cluster that has just been founded is about to move its replicas or leaders.
  [[nodiscard]] bool awaits_even_placement() const;
  void add_metrics(Samples& out) const;

 private:
  struct Seen {
    bool up = true;
    Micros since{0};
    std::optional<Micros> failed_at{};
    /// When a move to this node was last stuck; reset once no group is moving.
    std::optional<Micros> stuck_at{};
    bool is_new = true;  // It has not finished joining, for which it connects more than once.
  };

  void watch_moves();
  [[nodiscard]] bool is_heard(const ClusterNode& node) const;
  /// Says whether the node is connected, responsive and not stalled.
  [[nodiscard]] bool is_up(const ClusterNode& node) const;
  [[nodiscard]] bool all_are_up() const;
  [[nodiscard]] HealingFacts facts() const;
  [[nodiscard]] HealingPlan plan() const;
  [[nodiscard]] std::optional<ClusterRecord> even_record() const;
  void even_out();
  void log_changes(const std::vector<Prospect>& prospects);

  NodeRuntime& runtime_;
  const Membership& membership_;
  const StallMonitor& stalls_;
  const PeerLinks& links_;
  const LeaderGossip& gossip_;
  RecordManager& records_;
  const LeaderBalance& balance_;

  std::map<NodeNumber, Seen> seen_;
  std::optional<Micros> watched_at_;
  Micros next_plan_{0};
  bool is_founding_ = true;
  /// Whether the initial placement is uneven. Cached, since placing all replicas is costly.
  mutable std::optional<bool> founded_uneven_;
  std::uint64_t even_epoch_ = 0;  // the last record epoch found to need no rebalancing
  std::map<NodeNumber, std::pair<Prospect::State, std::string>> logged_;
  std::uint64_t changes_ = 0;
};

}  // namespace cairn::kv
