// How the record of one quota follows its items: when they are counted, and when they are handed
// over. It counts only the keys that its group owns.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kv/command/quota_command.h"
#include "kv/engine/core/groups.h"

namespace cairn::kv {

/// Bounds what one entry counts. Replicas must agree on it.
inline constexpr Volume kQuotaCountStep{10'000, 4U << 20};

/// Counts the items from `uncounted` on into `sum`, as far as `visited` stays within one step.
/// `keys` may be null, which stands for all. The database must hold all changes of items.
EngineResult<void> count_items(const Database& database, const Group& group,
                               const std::string& prefix, const HashedKeys* keys,
                               std::optional<std::string>& uncounted, Volume& sum, Volume& visited);

/// The giver's record follows its handover. While that is frozen, `leaving` is no part of `used`.
void follow_phase(QuotaRecord& record, HandoverPhase before, HandoverPhase now);

/// Adds to the receiver's record the keys and the share that the giver has frozen. `given` is null
/// if the giver has not heard of the quota, so the next round must count again.
void add_given(QuotaRecord& record, const QuotaRecord* given, bool becomes_home);

}  // namespace cairn::kv
