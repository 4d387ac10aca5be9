// Reports the keys and bytes below a prefix in one group: from counters where they exist, and
// otherwise by reading items. Any thread may ask.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "cairn/kv/usage.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/engine.h"
#include "kv/engine/storage/database.h"
#include "raft/types.h"

namespace cairn::kv {

/// Returns the exact total and exact children. The children are the first in key order; the list
/// ends before the limit, with `more` set, if listing more would take long. Only a total without a
/// counter takes time in proportion to the keys. That walk ends early, with a useless answer, once
/// `given_up` is set.
[[nodiscard]] EngineResult<Usage> read_usage(const Database& database, raft::GroupId group,
                                             const UsageRequest& asked,
                                             const std::atomic<bool>& given_up);
/// Takes one bounded step of read_usage(), and returns true after the last step.
[[nodiscard]] EngineResult<bool> read_usage_step(const Database& database, const Moment& moment,
                                                 raft::GroupId group, const GroupRecord& record,
                                                 const UsageRequest& asked,
                                                 EngineView::UsageProgress& so_far);
/// Returns the number of keys with a prefix, owned or not, if a counter has that number.
[[nodiscard]] EngineResult<std::optional<std::uint64_t>> counted_keys(const Database& database,
                                                                      const Moment& moment,
                                                                      raft::GroupId group,
                                                                      const GroupRecord& record,
                                                                      const std::string& prefix);

/// Returns how many items the generation with this prefix has counted, whether its group owns them
/// or not. It is for estimates, and returns 0 if the counter cannot be read.
[[nodiscard]] std::uint64_t stored_items(const Database& database, const Moment& moment,
                                         const std::string& generation);

}  // namespace cairn::kv
