// The records of leases, of keys with a ttl, and of locks, with their bytes (kv/FORMAT.md). All
// times in them are lease time, which advances only with the timestamps of a group's entries.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/item.h"
#include "kv/command/codec/lease_command.h"
#include "kv/engine/core/holding_records.h"
#include "kv/engine/core/keyspace.h"

namespace cairn::kv {

/// The grace period added to every ttl, so that it does not seem to end early: the group counts
/// from the entry's timestamp, but the client counts from the answer.
inline constexpr std::uint64_t kLifeGraceMs = 250;

/// The base of every record that expires. Each has exactly one timer. A renewal moves only the
/// deadline, and the timer is set again when it fires. So a renewal writes one record, not three.
struct TimedRecord {
  std::uint64_t deadline_ms = 0;
  std::uint64_t timer_ms = 0;
  std::uint64_t word = 0;    // what the stored bytes add to the state hash; 0 if there are none
  Holding stored_holding{};  // what the stored bytes add to their user's holdings

  [[nodiscard]] bool stored() const { return word != 0; }
  [[nodiscard]] std::uint64_t remaining_ms(std::uint64_t now_ms) const {
    const std::uint64_t counted = now_ms + kLifeGraceMs;
    return deadline_ms > counted ? deadline_ms - counted : 0;
  }
};

/// A lease's record in the partition that granted it (its home), or in another partition that holds
/// some of its keys (a branch).
struct LeaseRecord : TimedRecord {
  static constexpr Space kSpace = Space::kLease;

  LeaseState state = LeaseState::kUnbound;
  std::uint64_t ttl_ms = 0;
  std::uint32_t partition = 0;
  /// The revision that created the branch. It tells a branch from an earlier one of the same lease.
  Revision branch = 0;
  /// The number of the lease's records in Space::kLeaseKey, of which some may be stale.
  std::uint64_t keys = 0;
  std::uint64_t keys_after_sweep = 0;
  std::string walk_from;  // where a sweep or the removal of the lease's keys resumes
  /// The granting user, or 0. Only the granting partition stores it, from feature level 5 on.
  std::uint64_t granted_by = 0;
  /// Set if this record lives until the partition that granted the lease ends it. The deadline is
  /// then the time to poll that partition.
  bool follows_home = false;
  /// In the granting partition: the other partitions that have a record of the lease. This record
  /// stays until all of theirs have ended.
  std::vector<std::uint32_t> branches;

  [[nodiscard]] bool ended() const { return state >= LeaseState::kRevoked; }
  /// Says whether stale key records should be removed, so that they do not pile up without bound.
  [[nodiscard]] bool needs_sweep() const {
    return keys > 2 * keys_after_sweep + 1000 || !walk_from.empty();
  }
  [[nodiscard]] Holding holding(std::string_view /*id*/) const { return lease_holding(granted_by); }
  [[nodiscard]] bool is_branch() const { return branch != 0 && state != LeaseState::kElsewhere; }
  [[nodiscard]] bool alive() const { return stored() && state < LeaseState::kPrepared; }
  [[nodiscard]] LeaseStatus status(LeaseId id, std::uint64_t now_ms) const;
};

/// The expiry of a key that was put with a ttl. It is stale once the key has another mod revision.
struct KeyLifeRecord : TimedRecord {
  static constexpr Space kSpace = Space::kKeyLife;
  Revision mod_revision = 0;

  /// Charges nothing to the user's limits, because quotas limit keys instead.
  [[nodiscard]] static Holding holding(std::string_view /*key*/) { return {}; }
  /// Returns the rest of the ttl of an item that still exists, which is never 0.
  [[nodiscard]] std::chrono::milliseconds left_of(std::chrono::milliseconds ttl,
                                                  std::uint64_t now_ms) const {
    return std::clamp(std::chrono::milliseconds(remaining_ms(now_ms)), std::chrono::milliseconds{1},
                      ttl);
  }
};

/// A lock. While nobody holds it, and in partitions other than its own, the record is only a fence:
/// it remembers the newest token for a while.
struct LockRecord : TimedRecord {
  static constexpr Space kSpace = Space::kLock;
  Revision token = 0;
  std::optional<Claim> holder;
  std::vector<std::uint64_t> queue;  // tickets; empty unless it is held
  std::uint64_t owner = 0;           // the user who held it last, from feature level 5 on

  [[nodiscard]] Holding holding(std::string_view name) const {
    return lock_holding(owner, holder.has_value(),
                        name.size() + (holder ? holder->value.size() : 0));
  }
  [[nodiscard]] LockStatus status(std::uint64_t now_ms) const;
};

struct WaiterRecord : TimedRecord {
  static constexpr Space kSpace = Space::kLockWaiter;
  Claim claim;
  std::uint64_t owner = 0;  // the user who waits, from feature level 5 on

  [[nodiscard]] Holding holding(std::string_view key) const {
    return lock_holding(owner, true, key.size() + claim.value.size());
  }
};

[[nodiscard]] std::string encode_record(const LeaseRecord& record);
[[nodiscard]] std::string encode_record(const KeyLifeRecord& record);
[[nodiscard]] std::string encode_record(const LockRecord& record);
[[nodiscard]] std::string encode_record(const WaiterRecord& record);
/// These return false if the bytes are no such record.
[[nodiscard]] bool decode_record(std::string_view bytes, LeaseRecord& record);
[[nodiscard]] bool decode_record(std::string_view bytes, KeyLifeRecord& record);
[[nodiscard]] bool decode_record(std::string_view bytes, LockRecord& record);
[[nodiscard]] bool decode_record(std::string_view bytes, WaiterRecord& record);

/// Returns the key of a lease, of a waiter (ticket and name), or of a lease's key (id and key).
[[nodiscard]] std::string numbered_key(std::uint64_t number, std::string_view rest = {});

/// Encodes the value of a record in Space::kLeaseKey: the revision that attached the key.
[[nodiscard]] std::string encode_revision(Revision revision);
[[nodiscard]] std::optional<Revision> decode_revision(std::string_view bytes);

/// A timer has no value. Its key says when it fires, and for which record.
struct Timer {
  std::uint64_t at_ms = 0;
  Space space{};
  std::string key;
};
[[nodiscard]] std::string timer_key(std::uint64_t at_ms, Space space, std::string_view key);
[[nodiscard]] std::optional<Timer> parse_timer_key(std::string_view bytes);

}  // namespace cairn::kv
