// What a handover does with ttls, the keys of leases, locks and fences. Leases themselves stay.
// An object serves one log entry.
#pragma once

#include <cstdint>
#include <string_view>

#include "kv/engine/core/table.h"
#include "kv/engine/leases/timed_records.h"

namespace cairn::kv {

/// Says whether a handover copies the record. The receiver needs the token of every lock, because a
/// fence may guard any key.
[[nodiscard]] bool receiver_needs_timed(const TableRecord& record, const HashedKeys& moving);

/// Says whether the command could get a wrong answer about a lease or a lock, because of the map
/// that has routed it. The group must have an Ownership.
[[nodiscard]] bool needs_newer_map(const Applying& entry, const LeaseCommand& command);
/// Says whether the sender's partition map may be wrong about whether this group owns the lock.
[[nodiscard]] bool may_misplace_lock(const Applying& entry, std::string_view name);
/// Says whether an outdated map may show only this group, and so route all leases to it.
[[nodiscard]] bool may_misplace_leases(const Applying& entry);

class MovingRecords {
 public:
  explicit MovingRecords(Applying& entry, std::uint64_t giver_ms = 0)
      : entry_(entry), records_(entry), giver_ms_(giver_ms) {}

  EngineResult<void> take(const CopiedRecord& copy);
  EngineResult<void> drop_if_leftover(const TableRecord& record);
  /// Removes the fences with tokens below `forgotten`: the giver has forgotten that token, so lower
  /// ones may be stale for its keys. A removed fence is made again at its next use, if the lock's
  /// partition confirms the token.
  EngineResult<void> forget_tokens_below(Revision forgotten);
  /// Returns a lease granted here whose id does not encode this group's partition, or 0.
  [[nodiscard]] EngineResult<LeaseId> find_chosen_id() const;

 private:
  EngineResult<void> store(const CopiedRecord& copy);
  /// Converts a copied record to this group's lease clock, ready to be written over `own`.
  template <class Record>
  [[nodiscard]] EngineResult<Record> converted(std::string_view bytes, const Record& own) const;
  template <class Record>
  EngineResult<void> replace(const CopiedRecord& copy);
  EngineResult<void> store_lease_key(const CopiedRecord& copy);
  EngineResult<void> store_lock(const CopiedRecord& copy);

  Applying& entry_;
  TimedRecords records_;
  const std::uint64_t giver_ms_;
};

}  // namespace cairn::kv
