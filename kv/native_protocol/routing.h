// Which partition a request is for. The client and the node must agree on it, because the node
// names that partition's leader when it refuses, and a session belongs to one partition.
#pragma once

#include <cstdint>

#include "cairn/kv/request.h"
#include "kv/cluster/placement/cluster_map.h"
#include "kv/native_protocol/messages.h"

namespace cairn::kv::door {

/// Both overloads return the request's partition, or 0 if it concerns no particular partition.
[[nodiscard]] std::uint32_t partition_for(const Request& request, const ClusterMap& map);
[[nodiscard]] std::uint32_t partition_for(const kv::Request& request, const ClusterMap& map);

}  // namespace cairn::kv::door
