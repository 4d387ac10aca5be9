// Answers how much there is below a prefix in one group: from the counters where there are any, and
// by reading items where there are none. Any thread may ask.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "cairn/kv/usage.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/engine.h"
#include "kv/storage/database.h"
#include "raft/types.h"

namespace cairn::kv {

/// The total is exact, and so is each child. The children are the first ones in key order; they end
/// before the limit, with `more` set, where listing further ones would take long.
///
/// Only a total that has no counter takes time in proportion to the keys. That walk ends early,
/// with an answer of no use, once `given_up` is set.
[[nodiscard]] EngineResult<Usage> read_usage(const Database& database, raft::GroupId group,
                                             const UsageRequest& asked,
                                             const std::atomic<bool>& given_up);
/// Takes one bounded step of the same, and returns true after the last.
[[nodiscard]] EngineResult<bool> read_usage_step(const Database& database, const Moment& moment,
                                                 raft::GroupId group, const GroupRecord& record,
                                                 const UsageRequest& asked,
                                                 EngineView::UsageProgress& so_far);
/// Returns the number of keys with a prefix if a counter knows it, owned or not.
[[nodiscard]] EngineResult<std::optional<std::uint64_t>> counted_keys(const Database& database,
                                                                      const Moment& moment,
                                                                      raft::GroupId group,
                                                                      const GroupRecord& record,
                                                                      const std::string& prefix);

}  // namespace cairn::kv
