#include "kv/engine/leases/moving_records.h"

#include <algorithm>
#include <string>

#include "kv/command/codec/footprint.h"
#include "kv/command/codec/lease_id.h"
#include "kv/engine/leases/lock_rules.h"

namespace cairn::kv {
namespace {

/// Returns the key or the lock's name that a record is about.
std::string_view subject_of_timed(Space space, std::string_view key) {
  const bool numbered = space == Space::kLeaseKey || space == Space::kLockWaiter;
  return numbered ? key.substr(std::min(key.size(), sizeof(std::uint64_t))) : key;
}

/// Does what has_outdated_map() does, but ignores a handover that is still undecided here.
bool lacks_finished_handover(const Applying& entry) {
  const Ownership& state = *entry.group.ownership;
  return entry.command.epoch != 0 &&
         entry.command.epoch < (state.frozen() ? state.handover.epoch_before : state.epoch);
}

}  // namespace

bool receiver_needs_timed(const TableRecord& record, const HashedKeys& moving) {
  return record.space == Space::kLock ||
         moving.contains(subject_of_timed(record.space, record.key));
}

bool may_misplace_lock(const Applying& entry, std::string_view name) {
  const OwnershipPtr& state = entry.group.ownership;
  return state && (lacks_finished_handover(entry) || (state->frozen() && state->in_transit(name)));
}

bool may_misplace_leases(const Applying& entry) {
  if (entry.group.id != partition_group(0) || !lacks_finished_handover(entry)) return false;
  bool foreign = false;
  for_each_key_use(entry.command,
                   [&foreign](const KeyUse& use) { foreign = foreign || home_of(use.lease) != 0; });
  return foreign;
}

bool needs_newer_map(const Applying& entry, const LeaseCommand& command) {
  using Kind = LeaseCommand::Kind;
  const Ownership& state = *entry.group.ownership;
  const bool outdated = has_outdated_map(entry);
  const HandoverPhase phase = state.handover.phase;
  switch (command.kind) {
    case Kind::kGrant:
      if (command.id != 0)
        return outdated || !state.owned.is_everything() ||
               (phase != HandoverPhase::kIdle && phase < HandoverPhase::kDone);
      // A grant with an idempotency key needs the newest map, so that a retry finds its answer.
      return state.owned.ranges.empty() || (outdated && !entry.command.idempotency_key.empty());
    case Kind::kRevoke:
    case Kind::kMayRevoke:
      // A revocation needs the newest map to check a user's rights on all keys, or find the lease.
      return outdated && !command.continues_revocation() &&
             (entry.command.principal != 0 ||
              partition_group(home_of(command.id)) != entry.group.id);
    case Kind::kAcquire:
    case Kind::kLeave:
    case Kind::kRenewLock:
    case Kind::kRelease:
      return !state.owned.contains(command.name);
    case Kind::kHearOfToken:
      return may_misplace_lock(entry, command.name);
    default:
      return false;
  }
}

EngineResult<void> MovingRecords::take(const CopiedRecord& copy) {
  const Space space{copy.space};
  const bool is_token = space == Space::kLock && copy.value;
  if (!is_token && !records_.in_transit(subject_of_timed(space, copy.key))) return {};
  return store(copy);
}

EngineResult<void> MovingRecords::drop_if_leftover(const TableRecord& record) {
  if (!entry_.group.ownership->is_leftover(subject_of_timed(record.space, record.key))) return {};
  return store({static_cast<std::uint8_t>(record.space), std::string(record.key)});
}

/// The new deadline is never early, because the giver's time was read before this entry's time.
template <class Record>
EngineResult<Record> MovingRecords::converted(std::string_view bytes, const Record& own) const {
  Record record;
  if (!decode_record(bytes, record)) return entry_.database.corrupt();
  const std::uint64_t left_ms = record.deadline_ms - std::min(record.deadline_ms, giver_ms_);
  static_cast<TimedRecord&>(record) = static_cast<const TimedRecord&>(own);
  record.deadline_ms = records_.now_ms() + std::min<std::uint64_t>(left_ms, UINT32_MAX);
  return record;
}

template <class Record>
EngineResult<void> MovingRecords::replace(const CopiedRecord& copy) {
  auto own = records_.read<Record>(copy.key);
  if (!own) return own.error();
  if (!copy.value) {
    records_.remove(copy.key, *own);
    return {};
  }
  auto record = converted(*copy.value, *own);
  if (!record) return record.error();
  records_.write(copy.key, *record);
  return {};
}

EngineResult<void> MovingRecords::store(const CopiedRecord& copy) {
  switch (Space{copy.space}) {
    case Space::kLeaseKey:
      return store_lease_key(copy);
    case Space::kKeyLife:
      return replace<KeyLifeRecord>(copy);
    case Space::kLock:
      return store_lock(copy);
    case Space::kLockWaiter:
      return replace<WaiterRecord>(copy);
    default:
      return {};
  }
}

EngineResult<void> MovingRecords::store_lease_key(const CopiedRecord& copy) {
  const EngineResult<Revision> before = records_.read_revision(Space::kLeaseKey, copy.key);
  if (!before) return before.error();
  const Revision after = copy.value ? decode_revision(*copy.value).value_or(0) : 0;
  if (*before != after) records_.replace_revision(Space::kLeaseKey, copy.key, *before, after);
  if ((*before == 0) == (after == 0)) return {};

  const std::string id = copy.key.substr(0, sizeof(LeaseId));
  auto lease = records_.read<LeaseRecord>(id);
  if (!lease) return lease.error();
  // A live lease gets a record here before its keys are sent, so a lease without one has ended.
  if (!lease->alive() && !lease->ended()) {
    lease->state = LeaseState::kExpired;
    lease->branch = entry_.revision;
  }
  if (lease->state == LeaseState::kUnbound) lease->state = LeaseState::kHere;
  if (after != 0) {
    ++lease->keys;
  } else if (lease->keys != 0 && --lease->keys == 0) {
    lease->walk_from.clear();
  }
  records_.write(id, *lease, lease->ended() ? records_.now_ms() : lease->timer_ms);
  return {};
}

/// Stores a copied lock, but never lowers the token: the record also fences this group's own keys.
/// If the token is ahead of a lock that is moving here, a newer copy of the lock is on its way.
EngineResult<void> MovingRecords::store_lock(const CopiedRecord& copy) {
  auto own = records_.read<LockRecord>(copy.key);
  if (!own) return own.error();
  if (!copy.value) {
    if (own->holder) LockRules(entry_).keep_as_fence(copy.key, *own);
    return {};
  }
  auto lock = converted(*copy.value, *own);
  if (!lock) return lock.error();
  const bool moves = records_.in_transit(copy.key);
  if (lock->token < own->token || (own->holder && !moves)) return {};
  // The copy may be stale: this group's keys may have been written under a newer, forgotten token.
  const bool may_be_stale = !own->stored() && lock->token < entry_.group.record.forgotten_token;
  if (may_be_stale && !(moves && lock->holder)) return {};
  if (!moves) lock->owner = own->owner;
  if (lock->holder ? !moves : own->holder.has_value()) {
    LockRules(entry_).keep_as_fence(copy.key, *lock);
    return {};
  }
  if (!lock->holder) lock->deadline_ms = std::max(lock->deadline_ms, own->deadline_ms);
  records_.write(copy.key, *lock);
  return {};
}

EngineResult<void> MovingRecords::forget_tokens_below(Revision forgotten) {
  if (forgotten == 0) return {};
  Revision& own = entry_.group.record.forgotten_token;
  own = std::max(own, forgotten);
  Cursor cursor(entry_.database, entry_.group.prefix(Space::kLock), nullptr, false);
  for (; cursor.valid(); cursor.next()) {
    // Read again before removing: the cursor lacks this entry's copies, which may raise the token.
    auto lock = records_.decode<LockRecord>(cursor.key(), cursor.value());
    if (lock && lock->token < forgotten) lock = records_.read<LockRecord>(cursor.key());
    if (!lock) return lock.error();
    if (!lock->holder && lock->token < forgotten) records_.remove(cursor.key(), *lock);
  }
  return cursor.status();
}

EngineResult<LeaseId> MovingRecords::find_chosen_id() const {
  Cursor cursor(entry_.database, entry_.group.prefix(Space::kLease), nullptr, false);
  for (; cursor.valid(); cursor.next()) {
    const auto id = ByteReader(cursor.key()).be<LeaseId>();
    if (partition_group(home_of(id)) == entry_.group.id) continue;
    LeaseRecord lease;
    if (!decode_record(cursor.value(), lease)) return entry_.database.corrupt();
    if (!lease.is_branch()) return id;
  }
  if (auto done = cursor.status(); !done) return done.error();
  return LeaseId{0};
}

}  // namespace cairn::kv
