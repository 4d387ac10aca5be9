// Computes the cluster records while the number of partitions changes. All functions are pure. Each
// that returns a record returns the successor of the record that it is given.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "cairn/kv/error.h"
#include "kv/cluster/placement/cluster_record.h"
#include "kv/cluster/placement/move_planner.h"

namespace cairn::kv {

/// Returns the map after a handover that the receiver has accepted at this revision.
[[nodiscard]] PartitionMap after_move(const PartitionMap& map, const Move& move, Revision accepted);

/// Records the request for `count` partitions, and cancels a handover that an earlier request
/// began. Errors: kBadRequest, kUnchanged.
[[nodiscard]] Result<ClusterRecord> with_partitions(const ClusterRecord& now, std::uint32_t count);
/// Says whether a node is up; an empty function counts all nodes as up. A group is founded only if
/// a majority of it is up, since a group that never elects a leader could neither cancel its
/// handover nor change its members.
using NodeIsUp = std::function<bool(const ClusterNode&)>;
/// Begins the next handover, or ends the resharding. Returns nullopt if there is nothing to do now.
[[nodiscard]] std::optional<ClusterRecord> with_next_step(const ClusterRecord& now,
                                                          const NodeIsUp& is_up = {});
/// Ends the running handover, and takes the next step. `accepted` is 0 if it was cancelled.
[[nodiscard]] ClusterRecord with_move_ended(const ClusterRecord& now, Revision accepted,
                                            const NodeIsUp& is_up = {});
/// Takes the last partition, which must be empty, out of the map. Its group stays, for reuse by a
/// later partition.
[[nodiscard]] ClusterRecord without_last_partition(const ClusterRecord& now);

}  // namespace cairn::kv
