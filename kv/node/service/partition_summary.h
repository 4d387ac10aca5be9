// What a node knows about its partitions without contacting other nodes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cairn/kv/item.h"

namespace cairn::kv {

struct PartitionSummary {
  std::uint64_t cluster_id = 0;
  std::uint64_t node = 0;
  std::uint32_t partitions = 0;  // in the whole cluster
  std::uint64_t leader = 0;      // a node's id, or 0 if none is known
  std::uint64_t term = 0;
  bool serves_reads = false;  // the node can read its own state, without a quorum
  /// These four fields are 0 at a node without a replica.
  Revision revision = 0;
  Revision compacted = 0;  // see HistoryState
  std::uint64_t commit_index = 0;
  std::uint64_t applied_index = 0;

  friend bool operator==(const PartitionSummary&, const PartitionSummary&) = default;
};

/// Who leads the partition of a request, as far as this node knows.
struct LeaderHint {
  bool is_here = false;
  std::uint64_t node = 0;  // 0: none is known
  std::string http{};      // the leader's address if it is another node; may be empty
  std::optional<std::uint32_t> partition{};  // if the cluster has several
};

}  // namespace cairn::kv
