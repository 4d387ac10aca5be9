// Adds status warnings about a node's links, lagging followers and preferred leader placement.
#pragma once

#include <vector>

#include "cairn/kv/status.h"
#include "kv/node/service/services.h"

namespace cairn::kv {

void add_network_warnings(const Services& parts, std::vector<NodeWarning>& warnings);

}  // namespace cairn::kv
