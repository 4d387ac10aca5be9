// Clones of running machines, started beside the cluster that a run has left behind. They have
// other addresses, or believe that they have their originals' addresses.
#pragma once

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Needs nodes that all run and are connected, and no nemesis. The world fails with "CLONE" if a
/// clone disturbs or reaches the cluster, serves, or cannot be made a separate cluster. The clones'
/// machines stay in the world, switched off.
void play_clones(World& world);

}  // namespace cairn::kv::sim
