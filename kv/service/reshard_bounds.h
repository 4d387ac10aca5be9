// Checks the bounds that the result of a change of partitions will meet, for its plan.
#pragma once

#include "cairn/kv/members.h"
#include "cairn/kv/usage.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/service/services.h"

namespace cairn::kv {

/// Says whether givers keep the past of the keys that they hand over.
[[nodiscard]] bool keeps_history(const Services& parts);
/// Adds what each node's disk has to take. It is pure, and slow for thousands of partitions.
void add_disk_needs(const ClusterRecord& record, const PrefixUsage& all, bool history,
                    ReshardPlan& plan);
/// Adds the room that those disks have, and a warning for each bound that would not hold.
void add_warnings(const Services& parts, ReshardPlan& plan);

}  // namespace cairn::kv
