// Checks the rights of outside callers while this node has no policy but knows that its cluster has
// one: the node waits to join, has lost its replicas, or was started to turn access control on.
// Requests for data have their rights checked at a partition. Status, metrics, draining and the log
// level do not, so without this class they would be open to all.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>

#include "cairn/kv/error.h"
#include "kv/node/access/caller.h"
#include "kv/node/access/intent.h"
#include "kv/node/access/policy_copy.h"
#include "kv/node/hosting/runtime/node_runtime.h"

namespace cairn::kv {

/// Only the event loop uses this class.
class PolicyStandIn {
 public:
  PolicyStandIn(NodeRuntime& runtime, const PolicyCopy::Needs& needs)
      : runtime_(runtime), needs_(needs) {}

  /// Reads the last policy that remember() stored in the data directory. This blocks, so call it
  /// before the node runs.
  void recall();
  /// Keeps the policy on disk for recall(), unless it is there already.
  void remember(const std::shared_ptr<const Policy>& policy);
  /// Records whether a peer has reported that access control is on in its cluster.
  void hear(NodeNumber peer, bool access_control);

  /// Returns a request's refusal, if any. Is called only while the node's policy copy is empty.
  [[nodiscard]] std::optional<Error> refuse(const Intent& what, const Caller& who) const;

 private:
  [[nodiscard]] bool has_current_partition() const;
  [[nodiscard]] bool last_policy_applies() const;

  NodeRuntime& runtime_;
  const PolicyCopy::Needs needs_;
  std::set<NodeNumber> peers_with_access_control_;

  std::shared_ptr<const Policy> last_;  // the policy that recall() read
  bool last_is_damaged_ = false;
  std::uint64_t stored_cluster_ = 0, stored_revision_ = 0;
  bool storing_ = false;
  Micros next_store_{0};
};

}  // namespace cairn::kv
