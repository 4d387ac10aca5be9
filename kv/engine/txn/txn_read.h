// Answers a transaction that only reads from one frozen moment, without a log entry.
#pragma once

#include "cairn/kv/error.h"
#include "cairn/kv/txn.h"
#include "kv/command/command.h"
#include "kv/engine/engine.h"
#include "raft/types.h"

namespace cairn::kv {

/// The result is the one that applying the transaction to this state would give, except that it
/// names the view's revision. It may be called on any thread.
[[nodiscard]] Result<TxnResult> read_txn_at(const EngineView& view, raft::GroupId group,
                                            const TxnBody& txn);

}  // namespace cairn::kv
