// A final phase of a run in which single links fail permanently: in one or both directions, for
// large packets only, or by becoming slow. The Availability oracle then checks where leadership
// moves, and that the nodes which report ready do serve.
#pragma once

#include "kv/sim/availability/availability.h"
#include "kv/sim/faults/plan.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Breaks links and makes calls. Returns false if the cluster was not healthy enough to begin.
[[nodiscard]] bool play_broken_links(World& world, const Plan& plan, Availability& availability);

}  // namespace cairn::kv::sim
