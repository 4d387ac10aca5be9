// Describes this node's health, for probes and operators.
#pragma once

#include <string>
#include <vector>

#include "cairn/kv/status.h"
#include "kv/node/replica/member/replica.h"
#include "kv/node/service/services.h"

namespace cairn::kv {

/// Lists why the node is not ready; the list is empty if it is.
[[nodiscard]] std::vector<std::string> report_not_ready(const Services& parts);
/// Says whether a load balancer should send requests here: the node is ready, or lacks only disk
/// space while no other node is better off. Reads and deletes must then still find a node.
[[nodiscard]] bool takes_requests(const Services& parts);
/// Returns the status as `who` may see it. The caller must have checked that `who` may inspect.
[[nodiscard]] NodeStatus report_status(Services& parts, const Caller& who);
/// Returns the status as `viewer` may see it, or all of it if `viewer` is null.
[[nodiscard]] NodeStatus report_status(const Services& parts, const Principal* viewer);
/// Describes a group that this node leads.
[[nodiscard]] LedPartition led_partition(const Services& parts, const Replica& replica);
/// Returns the members that could not help to commit a write now, in a group that this node leads.
/// Every count of the failures that a group tolerates is based on this.
[[nodiscard]] std::vector<raft::NodeId> unable_members(const Services& parts,
                                                       const Replica& replica);

}  // namespace cairn::kv
