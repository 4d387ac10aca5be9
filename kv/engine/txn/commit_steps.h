// Applies the log entries of two-phase commit to items. commit_table.cc keeps their records.
#pragma once

#include <span>

#include "kv/command/codec/commit_command.h"
#include "kv/engine/core/table.h"
#include "kv/engine/core/undecided.h"

namespace cairn::kv {

/// Answers a Prepare with the items that it asks for, or refuses it. It changes nothing, and fills
/// in what `txn` must reserve so that none of its writes can be refused later.
[[nodiscard]] EngineResult<Answer> apply_prepare(Applying& entry, const Prepare& prepare,
                                                 PreparedTxn& txn);

[[nodiscard]] EngineResult<Answer> apply_gather(Applying& entry, const Gather& gather);

/// Applies the entry's own command with the items of the other partitions. Unless the answer is a
/// refusal, `decision` has the writes of those partitions.
[[nodiscard]] EngineResult<Answer> apply_decide(Applying& entry, const Decide& decide,
                                                std::span<const Gathered* const> staged,
                                                Decision& decision);

/// Makes the writes of a committed transaction, at the revision of its decision.
[[nodiscard]] EngineResult<void> write_outcome(Applying& entry, const Outcome& outcome);

}  // namespace cairn::kv
