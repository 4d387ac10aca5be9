// What a node knows of the first partition without asking anybody.
#pragma once

#include <cstdint>

#include "cairn/kv/item.h"

namespace cairn::kv {

struct PartitionGlance {
  std::uint64_t cluster_id = 0;
  std::uint64_t node = 0;
  std::uint32_t partitions = 0;  // of the cluster
  std::uint64_t leader = 0;      // a node's id, or 0 if none is known
  std::uint64_t term = 0;
  bool serves_reads = false;  // of its own state, for which it needs no quorum
  /// These four are 0 at a node without a replica.
  Revision revision = 0;
  Revision compacted = 0;  // see HistoryState
  std::uint64_t commit_index = 0;
  std::uint64_t applied_index = 0;
};

}  // namespace cairn::kv
