// What an operator does with the disks of stopped nodes.
#pragma once

#include <set>
#include <string>

#include "kv/offline/recover/recover.h"
#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Copies a disk as a rescue tool does, with zeros for the sectors that cannot be read.
[[nodiscard]] wal::MemoryFileSystem::Image readable_image(wal::MemoryFileSystem& disk);

/// Returns the name by which recover_nodes() knows the node's directory.
[[nodiscard]] std::string survivor_path(const World& world, NodeId id);

/// Copies the nodes' directories to one machine, runs `kvctl recover` there, and copies them back.
[[nodiscard]] Result<void> recover_nodes(World& world, const std::set<NodeId>& survivors,
                                         const RecoveryOptions& options = {},
                                         RefusedDirectory* refused = nullptr);

}  // namespace cairn::kv::sim
