// Answers a read-only transaction from a snapshot of the database, without a log entry.
#pragma once

#include "cairn/kv/error.h"
#include "cairn/kv/txn.h"
#include "kv/command/codec/command.h"
#include "kv/engine/engine.h"
#include "raft/types.h"

namespace cairn::kv {

/// Returns what applying the transaction to this state would give, except that the result names the
/// view's revision. Any thread may call it.
[[nodiscard]] Result<TxnResult> read_txn_at(const EngineView& view, raft::GroupId group,
                                            const TxnBody& txn);

}  // namespace cairn::kv
