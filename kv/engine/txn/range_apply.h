// Applies the command of a RangeTxn to a group's items.
#pragma once

#include "kv/engine/core/table.h"

namespace cairn::kv {

/// Applies the entry's RangeTxn. All earlier log entries must have been written to the database.
[[nodiscard]] EngineResult<Answer> apply_range_txn(Applying& entry);

}  // namespace cairn::kv
