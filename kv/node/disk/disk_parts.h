// The parts that hold the node's data: its directory, its log and engine, and the space for them.
#pragma once

#include "kv/node/disk/disk_guard.h"
#include "kv/node/disk/disk_monitor.h"
#include "kv/node/disk/node_directory.h"
#include "kv/node/disk/node_storage.h"
#include "kv/node/runtime/runtime_parts.h"

namespace cairn::kv {

struct DiskParts : RuntimeParts {
  DiskParts(const NodeSeams& seams, Options options);

  DiskGuard disk{runtime.options().segment_bytes};
  NodeDirectory directory{life, runtime};
  NodeStorage storage{life, runtime, routes.map(), disk};
  DiskMonitor disk_monitor{life, runtime, disk, storage};
};

}  // namespace cairn::kv
