// Where members find each other is changed while they are stopped: all of them have moved, and none
// could reach a majority to say so.
#pragma once

#include <string>
#include <vector>

#include "cairn/kv/options.h"
#include "kv/cluster/placement/cluster_record.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// Writes the members' new peer addresses into the cluster record that each directory keeps, and
/// gives the members as they are then. The directories are those of stopped nodes of one cluster;
/// either all of them are changed, or, after an error about one of them, none; after kIo it may be
/// said again. The leader of the metadata group tells the cluster once it runs.
/// Errors: kConfiguration, kLocked, kForeign, kCorrupt, kIo, and those of with_addresses().
[[nodiscard]] Result<std::vector<ClusterNode>> change_addresses(
    wal::FileSystem& files, const std::vector<std::string>& dirs,
    const std::vector<Member>& members);

}  // namespace cairn::kv
