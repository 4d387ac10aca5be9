// What the statuses of the nodes together say about the continuous backup.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <set>
#include <span>
#include <string>

#include "cairn/kv/members.h"
#include "cairn/kv/status.h"
#include "kv/command/requests/health.h"

namespace cairn::kv::health {

/// The backup lag that a node reports if it knows of no unshipped write, but cannot yet rule one
/// out. It is not 0, because that would mean that all writes are shipped.
inline constexpr std::chrono::milliseconds kUnconfirmedLag{1};

/// Returns a node's backup lag, as far as it can be trusted. A node that has not opened its data
/// reports the time since its start, which is not the age of any write, so that figure is capped.
[[nodiscard]] inline std::chrono::milliseconds known_lag(const NodeStatus& status) {
  return lacks_data(status) ? std::min(status.backup_lag, kUnconfirmedLag) : status.backup_lag;
}

/// Says whether the backup lags in `statuses` together cover every acknowledged write. A
/// partition's leader has all its writes, so the status of each leader is needed. A leader on which
/// continuous backup is off (`saves_changes`) reports no lag, and only the writer's status covers
/// its partition. The writer may be any node, so all members must then have answered.
[[nodiscard]] inline bool knows_all_writes(const ClusterView& cluster,
                                           std::span<const NodeStatus> statuses) {
  const bool all_answered = std::ranges::all_of(cluster.nodes, [&](const NodeView& node) {
    return node.membership == "removed" ||
           std::ranges::count(statuses, node.id, &NodeStatus::node) != 0;
  });
  std::set<std::uint32_t> known;
  for (const NodeStatus& status : statuses)
    for (const LedPartition& led : status.leads)
      if (!led.metadata && led.failures_tolerated >= 0 && (status.saves_changes || all_answered))
        known.insert(led.partition);
  return !known.empty() && std::ranges::all_of(cluster.partitions, [&](const PartitionView& one) {
    return known.contains(one.id);
  });
}

[[nodiscard]] inline std::string lag_text(std::int64_t ms, bool knows_all) {
  if (ms > kUnconfirmedLag.count()) return "the oldest unshipped write is " + age_text(ms) + " old";
  return ms == 0 && knows_all ? "all writes are shipped"
                              : "it is not known whether the latest writes are saved";
}

}  // namespace cairn::kv::health
