// The server for the requests of other nodes: decodes them, takes them through the gate, and
// replies.
#pragma once

#include "kv/node/service/services.h"
#include "net/wire/wire.h"

namespace cairn::kv {

void serve_peer_request(Services& parts, NodeNumber from, net::Channel channel,
                        const net::Request& request);

}  // namespace cairn::kv
