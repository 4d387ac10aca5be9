// The oracle of strict serializability. Revisions order the writes of each key, but across
// partitions they need not follow real time. So it builds the graph of what must precede what, by
// dependencies and by real time, and looks for a cycle.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "kv/sim/workloads/cluster_model.h"

namespace cairn::kv::sim {

/// A transaction or a request for one key that was answered.
struct AnsweredCall {
  std::string name;
  Time begin{0}, end{0};
  KeyRanges keys;
  Revision saw = 0;                            // the call saw its keys as of this revision
  std::optional<ClusterModel::Place> decided;  // the call's log entry, if it wrote anything
};

/// Describes a cycle, or returns an empty string if some serial order agrees with real time.
[[nodiscard]] std::string find_precedence_cycle(const ClusterModel& model,
                                                std::span<const AnsweredCall> calls);

}  // namespace cairn::kv::sim
