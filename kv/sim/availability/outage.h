// The final phase of some runs: a minority fails permanently with all kinds of requests in flight.
#pragma once

#include "kv/sim/availability/availability.h"
#include "kv/sim/faults/plan.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Pauses, kills or disconnects (in one or both directions) as many nodes as every group can spare,
/// starting with a leader. `availability` checks the calls, which have the default timeout. Nobody
/// may start nodes meanwhile. Returns false if the cluster can spare no node.
bool play_outage(World& world, const Plan& plan, Availability& availability);

/// Makes random calls for `span` at the nodes that must serve, and waits for their answers.
void play_calls(World& world, const Plan& plan, Availability& availability, Time span);

}  // namespace cairn::kv::sim
