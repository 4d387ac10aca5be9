// The warnings of a node's status about its links, its followers' catch-up and where leaders
// belong.
#pragma once

#include <vector>

#include "cairn/kv/status.h"
#include "kv/node/node_parts.h"

namespace cairn::kv {

void add_network_warnings(const NodeParts& parts, std::vector<NodeWarning>& warnings);

}  // namespace cairn::kv
