// What the commands about leases do, and what happens when the timer of a lease or a key fires. An
// object serves one log entry.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command/codec/lease_command.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/core/table.h"
#include "kv/engine/leases/lease_cursor.h"
#include "kv/engine/leases/timed_records.h"

namespace cairn::kv {

/// One entry removes about this many keys of a lease, or fires this many timers, and leaves the
/// rest to the next entry. Replicas must agree on the number.
inline constexpr std::size_t kLeaseStepWork = 1000;

class LeaseRules {
 public:
  explicit LeaseRules(Applying& entry) : entry_(entry), records_(entry) {}

  EngineResult<Answer> grant(const LeaseCommand& command);
  EngineResult<Answer> keep_alive(const LeaseCommand& command);
  /// Revokes a lease; sets Answer::more if keys are left. The database must hold earlier entries.
  EngineResult<Answer> revoke(const LeaseCommand& command);
  EngineResult<Answer> prepare(const LeaseCommand& command);
  EngineResult<Answer> bind(const LeaseCommand& command);
  /// Carries out the commands from kAddBranch on. kEndBranch is answered like revoke().
  EngineResult<Answer> maintain_branch(const LeaseCommand& command);

  /// Reads a lease that this entry has not written. The database must hold all earlier entries.
  [[nodiscard]] EngineResult<LeaseRecord> read_due(std::string_view key);
  /// Handles a record whose timer is due. The database must hold all earlier entries.
  EngineResult<void> ring(std::string_view key, LeaseRecord& lease);
  EngineResult<void> ring(std::string_view key, KeyLifeRecord& life);
  /// Returns the work done on keys so far, in the units of kLeaseStepWork.
  [[nodiscard]] std::size_t work() const { return work_; }
  /// Returns the answer to kTick, which lists the leases that need a command in another partition.
  [[nodiscard]] Answer tick_answer() const;

 private:
  [[nodiscard]] Answer answer_with(LeaseId id, const LeaseRecord& lease) const;
  /// Takes the next step in removing the keys of a lease that has ended.
  EngineResult<Answer> remove_keys(LeaseId id, LeaseRecord& lease);
  /// Answers one step of removing a lease's keys. Answer::more stays set while the sender's map is
  /// outdated, since keys may have moved to another group.
  [[nodiscard]] Answer removal_answer(LeaseId id, const LeaseRecord& lease, bool more,
                                      bool waits) const;
  /// Says whether all the lease's keys here are handover copies, which only the sender may remove.
  [[nodiscard]] bool has_only_copies(std::string_view id, const LeaseRecord& lease) const;
  void end_lease(LeaseRecord& lease, LeaseState how) const;
  /// Says whether a prepared transaction has locked the key, so that its removal must wait.
  [[nodiscard]] bool must_postpone(std::string_view key);
  [[nodiscard]] bool awaits_transactions(std::string_view id, const LeaseRecord& lease) const;
  /// Visits some keys of the lease. Then stores the lease, or removes it if it has ended and has no
  /// keys left.
  EngineResult<void> step(std::string_view id, LeaseRecord& lease);
  /// Drops the records of keys that have left the lease, and removes the keys of an ended lease.
  EngineResult<void> walk_keys(std::string_view id, LeaseRecord& lease);

  Applying& entry_;
  TimedRecords records_;
  LeaseCursor leases_{entry_, Space::kLease};
  LeaseCursor keys_{entry_, Space::kLeaseKey};
  std::size_t work_ = 0;
  bool met_transit_ = false;
  std::string postponed_;            // the last key whose removal a lock has postponed
  std::vector<LeaseStatus> spread_;  // the leases for tick_answer()
};

}  // namespace cairn::kv
