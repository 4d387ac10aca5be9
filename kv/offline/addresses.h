// Changes the members' peer addresses while they are stopped. This is for a cluster whose nodes
// have all moved, so that no majority can be reached to make the change.
#pragma once

#include <string>
#include <vector>

#include "cairn/kv/options.h"
#include "kv/cluster/placement/cluster_record.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// Writes the members' new peer addresses into each directory's cluster record, and returns the
/// updated members. The directories must belong to stopped nodes of one cluster. Either all are
/// changed or, after an error about one of them, none; after kIo the call may be repeated. The
/// leader of the metadata group tells the cluster once it runs. Errors: kConfiguration, kLocked,
/// kForeign, kCorrupt, kIo, and those of with_addresses().
[[nodiscard]] Result<std::vector<ClusterNode>> change_addresses(
    wal::FileSystem& files, const std::vector<std::string>& dirs,
    const std::vector<Member>& members);

}  // namespace cairn::kv
