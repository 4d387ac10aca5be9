// Every node gets a schedule of backups, while clients write and an operator kills, stops, cuts off
// and rolls back nodes, splits partitions and fills disks. oracles/backup_pasts.h says what holds.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// All nodes must run. Returns the probes.
[[nodiscard]] std::map<std::string, std::uint64_t> play_continuous_backup(World& world);

}  // namespace cairn::kv::sim
