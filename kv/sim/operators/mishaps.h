// An operator's mishaps, played on the cluster that a run has left behind: another cluster's
// directory, a directory removed under its node, a new address, a new member that never starts,
// full disks, and a backup that is restored on one member only. The seed draws order and victims.
#pragma once

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Needs three or more nodes that all run and are connected, and no nemesis. If a node does not say
/// what is wrong, or the documented remedy does not work, the world fails with "MISHAP".
void play_mishaps(World& world);

}  // namespace cairn::kv::sim
