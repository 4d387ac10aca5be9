// What the commands about leases do, and what happens when the timer of a lease or a key rings.
// An object serves one log entry.
#pragma once

#include <cstddef>
#include <string_view>

#include "kv/command/lease_command.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/core/table.h"
#include "kv/engine/leases/lease_cursor.h"
#include "kv/engine/leases/timed_records.h"

namespace cairn::kv {

/// One entry removes about so many keys of a lease, or rings so many timers, and leaves the rest to
/// the next one. Replicas must agree on it.
inline constexpr std::size_t kLeaseStepWork = 1000;

class LeaseRules {
 public:
  explicit LeaseRules(Applying& entry) : entry_(entry), records_(entry) {}

  EngineResult<Answer> grant(const LeaseCommand& command);
  EngineResult<Answer> keep_alive(const LeaseCommand& command);
  /// Sets Answer::more if keys are left. The database must hold all earlier entries.
  EngineResult<Answer> revoke(const LeaseCommand& command);
  EngineResult<Answer> prepare(const LeaseCommand& command);
  EngineResult<Answer> bind(const LeaseCommand& command);

  /// Reads a lease that this entry has not written. The database must hold all earlier entries.
  [[nodiscard]] EngineResult<LeaseRecord> read_due(std::string_view key);
  /// The record's timer is due. The database must hold all earlier entries.
  EngineResult<void> ring(std::string_view key, LeaseRecord& lease);
  EngineResult<void> ring(std::string_view key, KeyLifeRecord& life);
  /// Returns the work done on keys so far, in the units of kLeaseStepWork.
  [[nodiscard]] std::size_t work() const { return work_; }

 private:
  [[nodiscard]] Answer answer_with(LeaseId id, const LeaseRecord& lease) const;
  /// Visits some keys of the lease and stores it, or removes it if it has ended and none is left.
  EngineResult<void> step(std::string_view id, LeaseRecord& lease);
  /// Drops the records of keys that have left the lease, and removes all keys of one that ended.
  EngineResult<void> walk_keys(std::string_view id, LeaseRecord& lease);

  Applying& entry_;
  TimedRecords records_;
  LeaseCursor leases_{entry_, Space::kLease};
  LeaseCursor keys_{entry_, Space::kLeaseKey};
  std::size_t work_ = 0;
};

}  // namespace cairn::kv
