// Operator mistakes, applied to the cluster at the end of a run: another cluster's directory, a
// directory removed under its node, a new address, a new member that never starts, full disks, and
// a backup that is restored on one member only. The seed decides the order and the nodes.
#pragma once

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Runs all mishaps. Needs three or more running, connected nodes and no nemesis. The run fails
/// with "MISHAP" if a node does not report the problem, or the documented remedy does not work.
void play_mishaps(World& world);

}  // namespace cairn::kv::sim
