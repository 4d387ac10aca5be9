// The profiles whose runs have workloads, each for a few features above plain reads and writes.
#pragma once

#include <vector>

#include "kv/sim/faults/profiles.h"

namespace cairn::kv::sim {

[[nodiscard]] std::vector<Profile> feature_profiles();

}  // namespace cairn::kv::sim
