// Simulates the return of members that a recovery has abandoned (hazard D4). When a run has ended
// well, all of its nodes lose their power, and one survivor goes on alone
// (kv/offline/recover/recover.h). The others, the ghosts, return with their old directories and
// votes: a majority of the former cluster. Once they can hear the survivor, they must neither lead
// nor serve. Then they are added to the new cluster, and must get its state.
#pragma once

#include <set>
#include <string>

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

class Ghosts {
 public:
  explicit Ghosts(World& world) : world_(world), chance_(world.random("ghosts")) {}

  /// Runs the scenario, and fails the run on any violation. All nodes must be running, connected
  /// and in the same state. Observers that assume a single cluster must have been removed.
  void haunt();

 private:
  [[nodiscard]] bool survivor_goes_on();
  void ghosts_return();
  [[nodiscard]] NodeId haunted();
  void bring_back(NodeId ghost);
  [[nodiscard]] std::string reasons();
  [[nodiscard]] bool put(NodeId at, const std::string& value);

  World& world_;
  raft::Random chance_;
  NodeId survivor_ = 0;
  std::set<NodeId> ghosts_;
};

}  // namespace cairn::kv::sim
