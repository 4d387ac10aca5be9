// The oracle for value files: their counts of live bytes must be exact, and their garbage must go.
#pragma once

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Checks each value file of the running nodes, and returns how many there are. A wrong count fails
/// the world. Damage is left to the other oracles, which know whether a fault has caused it.
std::uint64_t check_value_files(World& world);
/// Fails the world unless the files of each ready node come down to twice their live bytes.
void expect_value_files_collected(World& world);

}  // namespace cairn::kv::sim
