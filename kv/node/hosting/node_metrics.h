// The metrics of the parts that host the Raft groups.
#pragma once

#include "kv/node/hosting/node_parts.h"
#include "kv/node/hosting/runtime/samples.h"

namespace cairn::kv {

void add_node_metrics(const NodeParts& parts, Samples& out);

}  // namespace cairn::kv
