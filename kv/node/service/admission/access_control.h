// Owns and connects this node's access control components (kv/node/access).
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "cairn/kv/status.h"
#include "kv/node/access/auth_service.h"
#include "kv/node/access/policy_copy.h"
#include "kv/node/access/rights.h"
#include "kv/node/access/waiting_reads.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/samples.h"
#include "kv/node/service/admission/guarded_view.h"
#include "kv/node/service/admission/policy_stand_in.h"
#include "kv/node/service/admission/token_date.h"

namespace cairn::kv {

class AccessControl {
 public:
  using Submit = std::function<void(raft::GroupId, Command&&, Micros, Callback<Answer>)>;

  AccessControl(NodeRuntime& runtime, const PolicyCopy::Needs& needs, Submit submit);

  /// Runs a few times a second, also on a node that takes no writes.
  void tick();
  void add_metrics(Samples& out) const;
  void add_warnings(std::vector<NodeWarning>& out) const;

  PolicyCopy copy;
  PolicyStandIn stand_in;
  TokenDate token_date;
  Rights rights;
  AuthService service;
  WaitingReads waiting{rights};
  const std::shared_ptr<PublishedPolicy> published = std::make_shared<PublishedPolicy>();

 private:
  void publish();
  /// Returns the time until the last administrator's token expires, which may be past. Returns
  /// nullopt while access control is off, and where administrators have only certificates.
  [[nodiscard]] std::optional<std::chrono::milliseconds> admin_token_left() const;

  NodeRuntime& runtime_;
  const Lifecycle& life_;
  Micros next_review_{0};
};

}  // namespace cairn::kv
