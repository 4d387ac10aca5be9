// The order in which a node's parts are opened and started.
/// Locks the directory and writes this boot's identity. If the node has a cluster, or founds one
/// alone, it opens the data too.
#pragma once

#include "kv/node/service/services.h"
#include "net/peer/peer_set.h"

namespace cairn::kv {

[[nodiscard]] Result<void> open_directory(Services& parts);
/// Opens the Raft log and the engine, and recovers the replicas. The node is then running.
[[nodiscard]] Result<void> open_data(Services& parts);
/// Starts listening, connecting to peers, and the periodic timer.
[[nodiscard]] Result<void> start_parts(Services& parts, net::PeerEvents& events);
/// Says whether all partitions have a leader and have caught up here. Fails if they never will.
[[nodiscard]] Result<bool> has_started(const Services& parts);

}  // namespace cairn::kv
