// Describes the cluster as this node sees it, for operators and for clients.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"
#include "kv/cluster/placement/cluster_map.h"
#include "kv/node/service/partition_summary.h"
#include "kv/node/service/services.h"

namespace cairn::kv {

[[nodiscard]] ClusterView report_cluster(const Services& parts);
[[nodiscard]] PartitionSummary report_summary(const Services& parts);
[[nodiscard]] LeaderHint report_leader(const Services& parts, std::optional<std::string_view> key);
[[nodiscard]] LeaderHint report_leader_of(const Services& parts, raft::GroupId group);
/// Like report_cluster(), plus what remote leaders report about their partitions within `timeout`.
void survey_cluster(Services& parts, std::chrono::milliseconds timeout, Callback<ClusterView> done);
/// Answers a peer's query for those of the partitions that have a replica here.
[[nodiscard]] std::vector<PartitionView> held_partitions(
    const Services& parts, const std::vector<std::uint32_t>& partitions);
[[nodiscard]] RingView report_ring(const Services& parts, std::string_view key);
/// Builds the map with which native clients find the leaders.
[[nodiscard]] ClusterMap report_map(const Services& parts);

[[nodiscard]] std::vector<IntervalView> interval_views(const HashRanges& ranges);

}  // namespace cairn::kv
