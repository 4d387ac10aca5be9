// An epilogue in which single links break for good: one way or both, for large packets only, or by
// becoming slow. Availability then judges where the leaders go, and the nodes that say they are
// ready.
#pragma once

#include "kv/sim/availability/availability.h"
#include "kv/sim/faults/plan.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Returns false if the cluster was not sound enough to begin.
[[nodiscard]] bool play_broken_links(World& world, const Plan& plan, Availability& availability);

}  // namespace cairn::kv::sim
