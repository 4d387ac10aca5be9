// The warnings of a node's status about its links, its followers' catch-up and where leaders
// belong.
#pragma once

#include <vector>

#include "cairn/kv/status.h"
#include "kv/service/services.h"

namespace cairn::kv {

void add_network_warnings(const Services& parts, std::vector<NodeWarning>& warnings);

}  // namespace cairn::kv
