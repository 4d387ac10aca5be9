// The last act of some runs: a minority fails for good while requests of every kind are in flight.
#pragma once

#include "kv/sim/availability/availability.h"
#include "kv/sim/faults/plan.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Freezes, kills, or cuts off one or both ways, as many nodes as every group can spare, a leader
/// first. The calls have the default timeout, and `availability` judges them. Nobody may start
/// nodes meanwhile. Returns false if the cluster can spare no node.
bool play_outage(World& world, const Plan& plan, Availability& availability);

/// Makes such calls for `span` at the nodes that must serve, and waits for their answers.
void play_calls(World& world, const Plan& plan, Availability& availability, Time span);

}  // namespace cairn::kv::sim
