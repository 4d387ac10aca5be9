// The oracle for the table of holdings: its accounts must be what the records add up to.
#pragma once

#include <string>

#include "kv/engine/engine.h"

namespace cairn::kv::sim {

/// Returns what is wrong with the accounts of a group, or nothing. Nobody may apply meanwhile.
[[nodiscard]] std::string check_holdings(const Engine& engine, raft::GroupId group);

}  // namespace cairn::kv::sim
