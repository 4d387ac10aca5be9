// Checks that the per-user resource counters (holdings) equal the sums of the stored records.
#pragma once

#include <string>

#include "kv/engine/engine.h"

namespace cairn::kv::sim {

/// Describes a wrong counter of the group, or returns "". No entry may be applied meanwhile.
[[nodiscard]] std::string check_holdings(const Engine& engine, raft::GroupId group);

}  // namespace cairn::kv::sim
