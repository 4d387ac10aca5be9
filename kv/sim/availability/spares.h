// The final phase of some runs: tests the number of failures that the cluster claims to tolerate.
#pragma once

#include "kv/sim/availability/availability.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Impairs at most one node, waits 13 s, and asks how many more nodes or zones may fail. Kills that
/// many, after which every partition must accept a write (`TOLERANCE`). Nobody may start nodes
/// meanwhile. Returns the number of nodes killed.
std::size_t kill_spares(World& world, Availability& availability);

}  // namespace cairn::kv::sim
