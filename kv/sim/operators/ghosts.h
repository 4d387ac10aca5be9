// Members that were given up come back (hazard D4). When a run has ended well, all of its nodes
// lose their power, one goes on alone (kv/offline/recover.h), and the others return with the
// directories and the votes that they had: a majority of the cluster that was. From when they can
// hear the one, they neither lead nor serve; then they are added to the new cluster, and have its
// state.
#pragma once

#include <set>
#include <string>

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

class Ghosts {
 public:
  explicit Ghosts(World& world) : world_(world), chance_(world.random("ghosts")) {}

  /// Of a world whose nodes all run, are connected and have the same state, and whose observers
  /// know nothing of clusters that follow each other. What is wrong becomes a failure of the world.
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
