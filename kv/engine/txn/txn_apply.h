// Applies a command of kind kTxn to a group's items.
#pragma once

#include "kv/command/command.h"
#include "kv/engine/core/table.h"

namespace cairn::kv {

/// Says whether the transaction may read what only the batch under construction knows: a range, or
/// the value of a key that the batch has changed. Revisions and versions come from memory.
[[nodiscard]] bool txn_reads_batch(const TxnBody& txn, const Group& group, ItemStore& items);

[[nodiscard]] EngineResult<Answer> apply_txn(Applying& entry);

}  // namespace cairn::kv
