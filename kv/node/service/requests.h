// Hands each Request that has passed the gate to the part that answers its kind.
#pragma once

#include <optional>
#include <string_view>

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "kv/command/requests/codec.h"
#include "kv/node/service/node_calls.h"
#include "kv/node/service/services.h"

namespace cairn::kv {

/// Answers a request of this node's own client.
void dispatch_request(Services& parts, Request&& request, const AuthContext& pass,
                      Callback<Reply>&& done);

struct RelayedRequest {
  raft::GroupId group = 0;
  Request request;
};

/// Decodes a peer's RequestKind::kRelayed. It fails as request_from() does, or if it may write.
[[nodiscard]] Result<RelayedRequest> decode_relayed(std::string_view body);

/// Answers a request of a peer's RemoteReads for its group alone, from this node's replica. The
/// request is never relayed again.
void dispatch_relayed(Services& parts, RelayedRequest&& relayed, Micros deadline,
                      Callback<Reply>&& done);

}  // namespace cairn::kv
