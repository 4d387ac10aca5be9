// Executes Txn requests that have passed admission. A transaction that may write, or that carries
// an idempotency key or a fencing token, is one log entry, or a two-phase commit if it spans
// partitions. A read-only transaction runs like a linearizable get. Across partitions it first
// tries to read twice without locks (double_read.h).
#pragma once

#include "cairn/kv/item.h"
#include "cairn/kv/request.h"
#include "cairn/kv/txn.h"
#include "kv/command/codec/command.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/revisions/closed_revisions.h"
#include "kv/node/service/write/write_router.h"

namespace cairn::kv {

class Transactions {
 public:
  Transactions(const Options& limits, const Routes& routes, Reads& reads,
               ClosedRevisions& closed_revisions, WriteRouter& router)
      : limits_(limits),
        routes_(routes),
        reads_(reads),
        closed_revisions_(closed_revisions),
        router_(router) {}

  /// Executes the transaction, and calls `done` with a TxnResult.
  void answer(Txn&& txn, Micros deadline, Callback<Reply> done, AuthStamp auth_stamp = {});
  /// Runs a read-only transaction for a peer that has no readable replica of the group.
  void answer_peer(raft::GroupId group, Txn&& txn, Micros deadline, Callback<TxnResult> done);

 private:
  void through_log(raft::GroupId group, Command&& command, Micros deadline, Callback<Reply> done);
  void read(raft::GroupId group, TxnBody&& txn, Micros deadline, Callback<TxnResult> done);
  void read_here(raft::GroupId group, TxnBody&& txn, Micros deadline, Callback<TxnResult> done);

  const Options& limits_;
  const Routes& routes_;
  Reads& reads_;
  ClosedRevisions& closed_revisions_;
  WriteRouter& router_;
};

}  // namespace cairn::kv
