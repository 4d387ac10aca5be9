// Simulates an operator who upgrades and downgrades nodes during faults, and checks the feature
// levels. An older build is simulated by a node that advertises only an older level; like such a
// build, it stops at any entry, snapshot or database of a higher level.
#pragma once

#include <cstdint>
#include <set>

#include "kv/sim/faults/plan.h"
#include "kv/sim/world/observer.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

class Upgrades final : public Observer {
 public:
  /// Chooses the build that each node starts with.
  Upgrades(World& world, const Plan& plan);

  /// Starts switching nodes between builds, one by one or, from an older level, all at once. It
  /// kills a node, and the fault injector restarts it.
  void begin();
  /// Upgrades all nodes that are still old.
  void finish();
  /// Fails the run unless a cluster whose members are all healthy reaches the newest level.
  void expect_newest_level();

  void on_node(const NodeEvent& event) override;
  void on_sent(const FrameSent& event) override;
  void on_committed(const EntriesCommitted& event) override;

  [[nodiscard]] std::uint64_t replacements() const { return replacements_; }

 private:
  void replace_one();
  void replace(NodeId node, FeatureLevel level);
  void judge(const raft::Entry& entry, NodeId at);
  [[nodiscard]] bool all_groups_are_newest();

  World& world_;
  const Plan& plan_;
  raft::Random random_;
  std::set<NodeId> old_;            // nodes that run an old build now, or from their next start
  std::set<NodeId> never_offered_;  // initial members that have only ever run the old build
  std::uint64_t replacements_ = 0;
};

}  // namespace cairn::kv::sim
