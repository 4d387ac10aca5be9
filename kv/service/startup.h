// The order in which a node's parts are opened and started.
/// Locks the directory and writes this boot's identity. If the node has a cluster, or founds one
/// alone, it opens the data too.
#pragma once

#include "kv/node/node_parts.h"
#include "net/peer_set.h"

namespace cairn::kv {

[[nodiscard]] Result<void> open_directory(NodeParts& parts);
/// Opens log and engine and recovers the replicas. The node is then running.
[[nodiscard]] Result<void> open_data(NodeParts& parts);
/// Begins to listen, dial and tick.
[[nodiscard]] Result<void> start_parts(NodeParts& parts, net::PeerEvents& events);
/// Says whether all its partitions have a leader and have caught up. It fails if they never will.
[[nodiscard]] Result<bool> has_started(const NodeParts& parts);

}  // namespace cairn::kv
