// Checks the quotas for all partitions of a transaction at once, in the entry that decides it. The
// transaction's total growth must fit the deciding partition's share. kv/node/limits/README.md says
// why the sum then stays within the limit.
#pragma once

#include <optional>
#include <vector>

#include "kv/command/codec/commit_command.h"
#include "kv/engine/core/quota_check.h"
#include "kv/engine/txn/remote_keys.h"

namespace cairn::kv {

/// Answers a Decide without applying it, so that the coordinator retries with `terms`.
[[nodiscard]] Answer again_on(AttemptTerms terms, Applying& entry);

/// Answers a Decide that waits for quota. Returns the shortfall while this partition's allotment is
/// too small, and otherwise asks the coordinator to retry.
[[nodiscard]] Answer answer_claim(Applying& entry, AttemptTerms terms);

/// Checks the writes of all partitions against the quotas, and returns the refusal, if any. If the
/// writes fit, the partitions forfeit their shares of those quotas: this partition now, and the
/// others when they apply their outcomes. The outcomes in `remote` must already hold their writes.
[[nodiscard]] EngineResult<std::optional<Answer>> pool_quotas(
    Applying& entry, const Decide& decide, const std::vector<IntendedWrite>& writes,
    RemoteKeys& remote);

}  // namespace cairn::kv
