// The parts of kv/access as one node has them.
#pragma once

#include <functional>
#include <memory>

#include "kv/access/auth_desk.h"
#include "kv/access/policy_copy.h"
#include "kv/access/rights.h"
#include "kv/access/waiting_reads.h"
#include "kv/node/guarded_view.h"
#include "kv/node/node_runtime.h"
#include "kv/node/samples.h"

namespace cairn::kv {

class AccessControl {
 public:
  using Submit = std::function<void(raft::GroupId, Command&&, Micros, Callback<Answer>)>;

  AccessControl(NodeRuntime& runtime, const PolicyCopy::Needs& needs, Submit submit);

  /// Runs a few times a second, also on a node that takes no writes.
  void tick();
  void add_metrics(Samples& out) const;

  PolicyCopy copy;
  Rights rights;
  AuthDesk desk;
  WaitingReads waiting{rights};
  const std::shared_ptr<PublishedPolicy> published = std::make_shared<PublishedPolicy>();

 private:
  void publish();

  NodeRuntime& runtime_;
  const Lifecycle& life_;
  Micros next_review_{0};
};

}  // namespace cairn::kv
