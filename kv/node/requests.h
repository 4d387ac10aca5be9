// Hands each Request that has passed the gate to the part that answers its kind.
#pragma once

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/node/node_calls.h"
#include "kv/node/node_parts.h"

namespace cairn::kv {

/// Answers a request of this node's own client.
void dispatch_request(NodeParts& parts, Request&& request, const AuthContext& pass,
                      Callback<Reply>&& done);

/// Answers for `group` alone, from the replica here, what a peer's RequestRelay asks. It is never
/// relayed again.
void dispatch_relayed(NodeParts& parts, RelayedRequest&& relayed, Micros deadline,
                      Callback<Reply>&& done);

}  // namespace cairn::kv
