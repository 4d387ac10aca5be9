// Checks that value files count their live bytes exactly, and that their garbage is collected.
#pragma once

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Checks each value file of the running nodes, and returns their number. A wrong count of live
/// bytes fails the run. Corruption is left to the oracles that know whether a fault has caused it.
std::uint64_t check_value_files(World& world);
/// Fails the run unless each ready node's value files shrink to at most twice their live bytes.
void expect_value_files_collected(World& world);

}  // namespace cairn::kv::sim
