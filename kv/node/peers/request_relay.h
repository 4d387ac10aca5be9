// Has another node answer a request about a group, for a node that has no replica of that group or
// whose replica cannot answer. The request may be sent several times, so it must change nothing.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cairn/kv/request.h"
#include "kv/api/codec.h"
#include "kv/replica/leader_calls.h"
#include "kv/replica/roles.h"

namespace cairn::kv {

struct RelayedRequest {
  raft::GroupId group = 0;
  Request request;
  WireForm form = WireForm::kPositional;
};

/// Reads the body of a peer's RequestKind::kRelayed.
[[nodiscard]] std::optional<RelayedRequest> decode_relayed(std::string_view body);

class RequestRelay final : public LeaderCalls {
 public:
  RequestRelay(Runtime& runtime, PeerCalls& peers, Leaders& leaders, NodeNumber self);

  /// Asks the group's leader first, and other replicas if that one cannot answer now.
  /// With `epoch`, it fails with keys_moved() unless that is still the one of the group's last
  /// handover.
  void ask(raft::GroupId group, const Request& request, Micros deadline, Callback<Reply> done,
           std::uint32_t epoch = 0);
  /// Does the same with a peer request of another kind, whose answer is an AdminReply.
  void ask(raft::GroupId group, RequestKind kind, std::string body, Micros deadline,
           Callback<std::string> done, std::uint32_t epoch = 0);

 private:
  [[nodiscard]] NodeNumber target(const Call& call) const override;
  void send(const CallPtr& call, NodeNumber to) override;
  [[nodiscard]] Error overdue(const Call& call) const override;

  Runtime& runtime_;
  PeerCalls& peers_;
  Leaders& leaders_;
  const NodeNumber self_;
};

}  // namespace cairn::kv
