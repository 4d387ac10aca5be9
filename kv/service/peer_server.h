// The server for the requests of other nodes: decodes them, takes them through the gate, and
// replies.
#pragma once

#include "kv/node/node_parts.h"
#include "net/wire.h"

namespace cairn::kv {

void serve_peer_request(NodeParts& parts, NodeNumber from, net::Channel channel,
                        const net::Request& request);

}  // namespace cairn::kv
