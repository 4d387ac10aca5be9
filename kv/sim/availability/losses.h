// The final phase of runs in which the cluster replaces dead nodes automatically.
#pragma once

#include <cstddef>

#include "kv/sim/availability/availability.h"
#include "kv/sim/faults/plan.h"
#include "kv/sim/oracles/ledger.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Makes one node flap, which must move no replica. Then fails nodes one by one while there is a
/// spare, and each must be replaced in every group. Finally they return, and must get their share
/// of replicas back (`HEALING`). `availability` checks calls of every kind meanwhile. Nobody else
/// may start nodes. Returns how many nodes were lost.
std::size_t play_losses(World& world, const Plan& plan, Availability& availability,
                        const Ledger& ledger);

/// Says whether no node is marked as replaced, and all groups have the cluster record's voters.
[[nodiscard]] bool placement_rests(World& world, const Ledger& ledger);

}  // namespace cairn::kv::sim
