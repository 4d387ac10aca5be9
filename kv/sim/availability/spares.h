// The last act of some runs: it tests the number of failures that the cluster says it tolerates.
#pragma once

#include "kv/sim/availability/availability.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Leaves one node half broken for ten seconds, and asks how many more nodes or zones may fail. It
/// kills that many, and then every partition must take a write (`TOLERANCE`). Nobody may start
/// nodes meanwhile. Returns how many it has killed.
std::size_t kill_spares(World& world, Availability& availability);

}  // namespace cairn::kv::sim
