// Starts clones of running machines next to the cluster at the end of a run. The clones either have
// new addresses, or are configured with their originals' addresses.
#pragma once

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Runs the clone scenario. All nodes must be running and connected, with no nemesis. The run fails
/// with "CLONE" if a clone disturbs or reaches the cluster, serves, or cannot be made a separate
/// cluster. The clones' machines stay in `world`, switched off.
void play_clones(World& world);

}  // namespace cairn::kv::sim
