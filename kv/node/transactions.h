// Answers declared transactions that have passed the gate. One that may write, or that carries an
// idempotency key or a fence, is one log entry. Any other is read like a linearizable get.
#pragma once

#include "cairn/kv/item.h"
#include "cairn/kv/txn.h"
#include "kv/node/node_parts.h"

namespace cairn::kv {

void answer_txn(NodeParts& parts, Txn&& txn, Callback<TxnResult> done);

/// Reads for a peer that has no replica of the group to read from.
void answer_relayed_txn(NodeParts& parts, raft::GroupId group, Txn&& txn, Micros deadline,
                        Callback<TxnResult> done);

}  // namespace cairn::kv
