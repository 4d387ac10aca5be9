// Checks the quotas for all partitions of a transaction at once, in the entry that decides it. The
// transaction's total growth must fit the deciding partition's share. kv/limits/README.md says why
// the sum then stays within the limit.
#pragma once

#include <optional>
#include <vector>

#include "kv/command/commit_command.h"
#include "kv/engine/core/quota_check.h"
#include "kv/engine/txn/remote_keys.h"

namespace cairn::kv {

/// Answers a Decide without effect, so that its coordinator begins again on these terms.
[[nodiscard]] Answer again_on(AttemptTerms terms, Applying& entry);

/// Answers a Decide that claims quota: with the shortfall while the share is too small, and then
/// with again_on().
[[nodiscard]] Answer answer_claim(Applying& entry, AttemptTerms terms);

/// Checks the writes of all partitions against the quotas, and returns the refusal, if any. If the
/// writes fit, the partitions forfeit their shares of those quotas: this partition now, and the
/// others when they apply their outcomes. The outcomes in `remote` must already hold their writes.
[[nodiscard]] EngineResult<std::optional<Answer>> pool_quotas(
    Applying& entry, const Decide& decide, const std::vector<IntendedWrite>& writes,
    RemoteKeys& remote);

}  // namespace cairn::kv
