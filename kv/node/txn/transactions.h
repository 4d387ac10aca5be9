// Answers declared transactions that have passed the gate. One that may write, or that carries an
// idempotency key or a fence, is one log entry. Any other is read like a linearizable get.
#pragma once

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "cairn/kv/txn.h"
#include "kv/command/command.h"
#include "kv/node/leases/prerequisites.h"
#include "kv/node/peers/feature_levels.h"
#include "kv/node/peers/request_relay.h"
#include "kv/replica/reads.h"
#include "kv/replica/routes.h"

namespace cairn::kv {

/// It keeps no state, and need not outlive a call.
class Transactions {
 public:
  Transactions(const Routes& routes, const FeatureLevels& levels, Reads& reads, RequestRelay& relay,
               Prerequisites& prerequisites)
      : routes_(routes),
        levels_(levels),
        reads_(reads),
        relay_(relay),
        prerequisites_(prerequisites) {}

  /// The reply is a TxnResult.
  void answer(Txn&& txn, Micros deadline, Callback<Reply> done, Warrant warrant = {});
  /// Reads for a peer that has no replica of the group to read from.
  void answer_peer(raft::GroupId group, Txn&& txn, Micros deadline, Callback<TxnResult> done);

 private:
  void read_here(raft::GroupId group, TxnBody&& txn, Micros deadline, Callback<TxnResult> done);
  void read_elsewhere(raft::GroupId group, TxnBody&& txn, Micros deadline,
                      Callback<TxnResult> done);

  const Routes& routes_;
  const FeatureLevels& levels_;
  Reads& reads_;
  RequestRelay& relay_;
  Prerequisites& prerequisites_;
};

}  // namespace cairn::kv
