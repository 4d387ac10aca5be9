// Checks a plan to change the number of partitions against the limits that its result must meet.
#pragma once

#include "cairn/kv/members.h"
#include "cairn/kv/usage.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/node/service/services.h"

namespace cairn::kv {

/// Says whether history is on, so that a partition keeps old versions of the keys it hands over.
[[nodiscard]] bool keeps_history(const Services& parts);
/// Adds to `plan` the disk space that each node needs. This function is pure, and slow for
/// thousands of partitions.
void add_disk_needs(const ClusterRecord& record, const PrefixUsage& all, bool history,
                    ReshardPlan& plan);
/// Adds the free space of each disk in `plan`, and a warning for each limit the plan would exceed.
void add_warnings(const Services& parts, ReshardPlan& plan);

}  // namespace cairn::kv
