// The table of leases, of keys with a ttl, and of locks with their fences. All its records live in
// the database, so a start reads none of them.
//
// Only a kTick command expires records, and it lists none: it expires whatever is due at the lease
// time of its own entry. So a deposed leader's tick either never commits, or sees every renewal
// that was acknowledged before it (hazard K3).
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/limits.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/core/table.h"
#include "kv/engine/leases/lease_rules.h"
#include "kv/engine/leases/lock_rules.h"
#include "kv/engine/leases/moving_records.h"
#include "kv/engine/leases/timed_records.h"

namespace cairn::kv {
namespace {

static_assert(Space{kLeaseTable} == Space::kTimer);
static_assert(Space::kLease < Space::kKeyLife && Space::kKeyLife < Space::kLock &&
              Space::kLock < Space::kLockWaiter);

/// From this level on, a tick has one work budget for keys with a ttl and one for leases and locks.
constexpr FeatureLevel kTwoBudgetsLevel = kEighthLevel;

class LeaseTable final : public Table {
 public:
  explicit LeaseTable(Group& group) : timers_(group.timers) {}

  EngineResult<void> load(const Database& /*database*/, std::uint32_t count) override {
    timers_.count = count;
    timers_.earliest_ms = 0;
    timers_.all_locks_changed();
    return {};
  }
  std::uint32_t count() const override { return timers_.count; }
  EngineResult<Answer> apply(Applying& entry) override;

  bool reads_database(const Command* next, ItemStore& /*items*/) const override {
    if (next == nullptr || next->kind != CommandKind::kTable) return false;
    const auto kind = lease_kind_of(*next);
    return kind == LeaseCommand::Kind::kTick || kind == LeaseCommand::Kind::kRevoke ||
           kind == LeaseCommand::Kind::kEndBranch || kind == LeaseCommand::Kind::kDropBranches;
  }

  EngineResult<std::string> obstacle_to(Applying& entry, HandoverPhase wanted) override;
  EngineResult<void> take_copy(Applying& entry, const CopiedRecord& record,
                               std::uint64_t giver_lease_ms) override {
    return MovingRecords(entry, giver_lease_ms).take(record);
  }
  EngineResult<std::string> summary(Applying& entry) override {
    const GroupRecord& group = entry.group.record;
    return encode_revision(group.ttls_unknown_until) + encode_revision(group.forgotten_token);
  }
  EngineResult<void> inherit(Applying& entry, std::string_view summary) override {
    Revision& until = entry.group.record.ttls_unknown_until;
    ByteReader in(summary);
    until = std::max(until, in.le<Revision>());
    return MovingRecords(entry).forget_tokens_below(in.le<Revision>());
  }
  EngineResult<void> phase_changed(Applying& /*entry*/, HandoverPhase /*before*/) override {
    timers_.all_locks_changed();
    return {};
  }
  EngineResult<void> drop_if_leftover(Applying& entry, const TableRecord& record) override {
    return MovingRecords(entry).drop_if_leftover(record);
  }

 private:
  EngineResult<Answer> carry_out(Applying& entry, const LeaseCommand& command);
  EngineResult<Answer> tick(Applying& entry);

  Timers& timers_;
  /// All timers with keys below this one have fired. That stays true: no timer is set for the past.
  std::string rung_below_;
  /// All lease and lock timers before this time have fired; only timers of keys with a ttl remain.
  std::uint64_t only_keys_before_ms_ = 0;
};

Answer ask_for_newer_map(Applying& entry) {
  entry.may_repeat = true;
  return moved_answer();
}

EngineResult<std::string> LeaseTable::obstacle_to(Applying& entry, HandoverPhase wanted) {
  if (wanted != HandoverPhase::kGiving || !entry.group.ownership->owned.is_everything())
    return std::string();
  const EngineResult<LeaseId> chosen = MovingRecords(entry).find_chosen_id();
  if (!chosen) return chosen.error();
  if (*chosen == 0) return std::string();
  return std::string(
      "leases whose ids a client chose need a single partition: revoke them, or let them expire");
}

EngineResult<Answer> LeaseTable::apply(Applying& entry) {
  if (entry.group.ownership && may_misplace_leases(entry)) return ask_for_newer_map(entry);
  if (const std::optional<Fence>& fence = entry.command.fence) {
    auto refusal = LockRules(entry).check(*fence);
    if (!refusal) return refusal.error();
    if (*refusal && (*refusal)->revision < fence->token && may_misplace_lock(entry, fence->name))
      return ask_for_newer_map(entry);
    if (*refusal) return std::move(**refusal);
  }
  if (!entry.is_for(Space::kTimer)) return entry.pass_on();
  const std::optional<LeaseCommand> command = decode_lease_command(entry.command.record);
  if (!command || (has_long_lease(*command) && entry.command.level < kLongLeasesLevel))
    return refused_with(Errc::kBadRequest);
  if (entry.group.ownership && needs_newer_map(entry, *command)) return ask_for_newer_map(entry);
  return carry_out(entry, *command);
}

EngineResult<Answer> LeaseTable::carry_out(Applying& entry, const LeaseCommand& command) {
  using Kind = LeaseCommand::Kind;
  switch (command.kind) {
    case Kind::kTick:
      return tick(entry);
    case Kind::kGrant:
      return LeaseRules(entry).grant(command);
    case Kind::kKeepAlive:
      return LeaseRules(entry).keep_alive(command);
    case Kind::kRevoke:
      return LeaseRules(entry).revoke(command);
    case Kind::kPrepare:
      return LeaseRules(entry).prepare(command);
    case Kind::kBind:
      return LeaseRules(entry).bind(command);
    case Kind::kAddBranch:
    case Kind::kFollowHome:
    case Kind::kEndBranch:
    case Kind::kDropBranches:
    case Kind::kMayRevoke:
      if (entry.command.level < kLeaseBranchesLevel) break;
      return LeaseRules(entry).maintain_branch(command);
    case Kind::kAcquire:
      return LockRules(entry).acquire(command);
    case Kind::kLeave:
      return LockRules(entry).leave(command);
    case Kind::kRenewLock:
    case Kind::kRelease:
      return LockRules(entry).as_holder(command);
    case Kind::kHearOfToken:
      return LockRules(entry).hear_of_token(command);
  }
  return refused_with(Errc::kBadRequest);
}

/// Fires a record's timer, unless an earlier part of the same tick has removed or reset it.
template <class Record, class Rules>
EngineResult<void> ring_record(const Timer& timer, EngineResult<Record> record, Rules& rules) {
  if (!record) return record.error();
  if (!record->stored() || record->timer_ms != timer.at_ms) return {};
  return rules.ring(timer.key, *record);
}

EngineResult<void> ring_timer(const Timer& timer, TimedRecords& records, LeaseRules& leases,
                              LockRules& locks) {
  if (timer.space == Space::kLease) return ring_record(timer, leases.read_due(timer.key), leases);
  if (timer.space == Space::kKeyLife)
    return ring_record(timer, records.read<KeyLifeRecord>(timer.key), leases);
  if (timer.space == Space::kLock)
    return ring_record(timer, records.read<LockRecord>(timer.key), locks);
  return ring_record(timer, records.read<WaiterRecord>(timer.key), locks);
}

EngineResult<Answer> LeaseTable::tick(Applying& entry) {
  TimedRecords records(entry);
  const std::uint64_t now_ms = records.now_ms();
  if (timers_.count == 0 || timers_.earliest_ms > now_ms) return records.answer_with({});
  // Seeking past the timers that have fired spares a walk over their tombstones.
  Cursor cursor(entry.database, entry.group.prefix(Space::kTimer), nullptr, false,
                Cursor::Begin::kNowhere);
  cursor.seek(std::max(numbered_key(timers_.earliest_ms), rung_below_));
  timers_.earliest_ms = UINT64_MAX;  // each timer that is set from here on lowers it
  LeaseRules leases(entry);
  LockRules locks(entry);
  const bool two_budgets = entry.group.record.level >= kTwoBudgetsLevel;
  std::size_t work_on_keys = 0, other_work = 0;
  std::uint64_t reached_ms = now_ms;
  for (bool left_any = false; cursor.valid();) {
    const std::optional<Timer> timer = parse_timer_key(cursor.key());
    if (!timer) return entry.database.corrupt();
    std::size_t& work = two_budgets && timer->space == Space::kKeyLife ? work_on_keys : other_work;
    const bool ends = timer->at_ms > now_ms || other_work >= kLeaseStepWork;
    if (!ends && work < kLeaseStepWork) {
      const std::size_t before = leases.work();
      if (auto done = ring_timer(*timer, records, leases, locks); !done) return done.error();
      work += 1 + leases.work() - before;
      cursor.next();
      continue;
    }
    timers_.earliest_ms = std::min(timers_.earliest_ms, timer->at_ms);
    if (!std::exchange(left_any, true) && timer->at_ms < now_ms) rung_below_ = cursor.key();
    if (ends) {
      reached_ms = std::min(timer->at_ms, now_ms);
      break;
    }
    // The budget for keys is spent, so skip this millisecond's key timers. Skipping must not count
    // as work, since a replica that has just started skips more often than the others.
    cursor.seek(
        std::max(timer_key(timer->at_ms, Space::kLock, {}), numbered_key(only_keys_before_ms_)));
  }
  if (auto done = cursor.status(); !done) return done.error();
  only_keys_before_ms_ = std::max(only_keys_before_ms_, reached_ms);
  return leases.tick_answer();
}

template <class Record>
bool is_record(std::string_view bytes) {
  Record record;
  return decode_record(bytes, record);
}

bool is_name(std::string_view key) {
  return !key.empty() && key.size() <= kCommandKeyBytesMax;
}

bool is_numbered_name(std::string_view key) {
  return key.size() > sizeof(std::uint64_t) && is_name(key.substr(sizeof(std::uint64_t)));
}

bool accepts_timed(const TableRecord& record) {
  switch (record.space) {
    case Space::kTimer:
      return record.value.empty() && parse_timer_key(record.key).has_value();
    case Space::kLease:
      return record.key.size() == sizeof(LeaseId) && is_record<LeaseRecord>(record.value);
    case Space::kLeaseKey:
      return is_numbered_name(record.key) && decode_revision(record.value).value_or(0) != 0;
    case Space::kKeyLife:
      return is_name(record.key) && is_record<KeyLifeRecord>(record.value);
    case Space::kLock:
      return is_name(record.key) && is_record<LockRecord>(record.value);
    default:
      return is_numbered_name(record.key) && is_record<WaiterRecord>(record.value);
  }
}

}  // namespace

TableType leases_table() {
  return {.first_space = Space::kTimer,
          .last_space = Space::kLockWaiter,
          .since = kCoordinationLevel,
          .make = make_table<LeaseTable>,
          .accepts = accepts_timed,
          .hash = hash_whole_record,
          .copied = {Space::kLeaseKey, Space::kKeyLife, Space::kLock, Space::kLockWaiter},
          .copies = receiver_needs_timed};
}

}  // namespace cairn::kv
