// The last act of runs in which the cluster replaces dead nodes by itself.
#pragma once

#include <cstddef>

#include "kv/sim/availability/availability.h"
#include "kv/sim/faults/plan.h"
#include "kv/sim/oracles/ledger.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Lets one node flap, which must move nothing. Then takes nodes away one after the other while
/// there is a spare, and each must leave every group. At last they return, and must get their
/// shares back (`HEALING`). `availability` judges calls of every kind meanwhile. Nobody else may
/// start nodes. Returns how many nodes were lost.
std::size_t play_losses(World& world, const Plan& plan, Availability& availability,
                        const Ledger& ledger);

/// Says whether no node is vacated, and every group has the voters that the record wants.
[[nodiscard]] bool placement_rests(World& world, const Ledger& ledger);

}  // namespace cairn::kv::sim
