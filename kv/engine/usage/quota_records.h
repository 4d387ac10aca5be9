// How the record of one quota is updated when its items are counted or handed over. The record
// counts only the keys that its group owns.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "kv/command/codec/quota_command.h"
#include "kv/engine/core/groups.h"

namespace cairn::kv {

/// The keys and bytes that one log entry counts for quotas. Replicas must agree on this limit.
inline constexpr Volume kQuotaCountStep{10'000, 4U << 20};

/// Adds the items from `uncounted` on to `sum`, until `visited` reaches the bound of one step. Null
/// `keys` stands for all keys. The database must hold all changes of items.
EngineResult<void> count_items(const Database& database, const Group& group,
                               const std::string& prefix, const HashedKeys* keys,
                               std::optional<std::string>& uncounted, Volume& sum, Volume& visited);

/// Updates the sending group's quota record when its handover changes phase. In kFrozen, the usage
/// of the moving keys (`leaving`) is not part of `used`.
void follow_phase(QuotaRecord& record, HandoverPhase before, HandoverPhase now);

/// Adds the usage and allowance of handed-over keys to the receiver's quota record. `given` is the
/// sender's record. If it is null, the sender lacks the quota and the usage must be recounted.
void add_given(QuotaRecord& record, const QuotaRecord* given, bool becomes_home);

}  // namespace cairn::kv
