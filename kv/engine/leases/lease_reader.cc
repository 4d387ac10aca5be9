#include "kv/engine/leases/lease_reader.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "kv/command/codec/footprint.h"
#include "kv/command/codec/lease_command.h"
#include "kv/command/codec/lease_id.h"
#include "kv/command/codec/lifetime_word.h"
#include "kv/command/util/range.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/storage/database.h"

namespace cairn::kv {
namespace {

/// A group's state in one snapshot of the database.
struct FrozenGroup {
  const Database& database;
  Moment moment;
  raft::GroupId id = 0;
  GroupRecord head;
  OwnershipPtr ownership;

  [[nodiscard]] bool owns(std::string_view key) const {
    return !ownership || ownership->owned.contains(key);
  }
  [[nodiscard]] std::string prefix(Space space) const {
    return space_prefix(id, head.generation, space);
  }
  [[nodiscard]] LeaseReport blank_report() const {
    return {.now_ms = head.lease_elapsed,
            .revision = head.last_revision,
            .epoch = ownership ? ownership->epoch : 0};
  }

  template <class Record>
  [[nodiscard]] EngineResult<Record> read(std::string_view key) const {
    std::string bytes;
    const EngineResult<bool> found =
        database.get(prefix(Record::kSpace).append(key), &bytes, moment);
    if (!found) return found.error();
    Record record;
    if (!*found) return record;
    if (!decode_record(bytes, record)) return database.corrupt();
    record.word = StateHash::record_word(Record::kSpace, key, bytes);
    return record;
  }

  [[nodiscard]] EngineResult<std::optional<ItemMeta>> meta_of(std::string_view key) const {
    std::string item;
    const auto found = database.get_stored(prefix(Space::kCurrent).append(key), &item, moment);
    if (!found) return found.error();
    if (!*found) return std::optional<ItemMeta>();
    std::optional<ItemMeta> meta = parse_stored_item(item);
    if (!meta) return database.corrupt();
    return meta;
  }
};

EngineResult<FrozenGroup> freeze_group(const Database& database, const Groups& groups,
                                       raft::GroupId group) {
  const Moment moment = database.moment();
  EngineResult<GroupRecord> head = read_group(database, moment, group);
  if (!head) return head.error();
  // Partitions act on each other's reports, so an estimate serves only if time cannot have paused.
  if (groups.lease_time_runs_on)
    head->lease_elapsed = groups.shown_time_ms(group, head->lease_elapsed, groups.clock_ms());
  const EngineResult<OwnershipPtr> ownership = read_ownership(database, moment, group, *head);
  if (!ownership) return ownership.error();
  return FrozenGroup{database, moment, group, *head, *ownership};
}

/// Lists the lease's keys, skipping those that were rewritten or removed since they were attached.
EngineResult<void> list_attached(const FrozenGroup& group, LeaseId id, std::size_t keys_max,
                                 LeaseReport& report) {
  constexpr std::size_t kBytesMax = 4u << 20;
  Cursor cursor(group.database, group.prefix(Space::kLeaseKey) + numbered_key(id), group.moment,
                false);
  for (std::size_t bytes = 0; cursor.valid() && !report.more; cursor.next()) {
    if (!group.owns(cursor.key())) continue;
    const auto meta = group.meta_of(cursor.key());
    if (!meta) return meta.error();
    if (!*meta || (*meta)->mod_revision != decode_revision(cursor.value())) continue;
    bytes += cursor.key().size();
    report.more = report.keys.size() == keys_max || bytes > kBytesMax;
    if (!report.more) report.keys.emplace_back(cursor.key());
  }
  return cursor.status();
}

/// Adds the lock's first waiters to `state`, and returns the number of bytes read.
EngineResult<std::size_t> list_waiters(const FrozenGroup& group, const LockRecord& lock,
                                       LockState& state) {
  constexpr std::size_t kWaitersMax = 8, kValueBytesMax = 256;
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < lock.queue.size() && i < kWaitersMax; ++i) {
    const auto waiter = group.read<WaiterRecord>(numbered_key(lock.queue[i], state.name));
    if (!waiter) return waiter.error();
    const std::string& value = waiter->claim.value;
    state.waiters.push_back({value.substr(0, kValueBytesMax), value.size() > kValueBytesMax});
    bytes += state.name.size() + value.size();
  }
  return bytes;
}

/// Walks the records of a space that begin with `prefix` and follow `after`, and passes those that
/// `wants` accepts to `take`, which returns the further bytes that it has read. If a bound stops
/// the walk, returns the last key that was looked at.
template <class Record, class Wants, class Take>
EngineResult<std::optional<std::string>> walk_records(const FrozenGroup& group,
                                                      const std::string& prefix,
                                                      const std::string& after, std::uint32_t limit,
                                                      Wants wants, Take take) {
  constexpr std::size_t kLookedAtBytesMax = 1u << 20;
  Cursor cursor(group.database, group.prefix(Record::kSpace), group.moment, false,
                Cursor::Begin::kNowhere);
  std::optional<std::string> last, last_taken;
  std::size_t bytes = 0;
  for (cursor.seek(after.empty() ? prefix : key_after(after));
       cursor.valid() && cursor.key().starts_with(prefix); cursor.next()) {
    if (bytes > kLookedAtBytesMax) return last;
    Record record;
    if (!decode_record(cursor.value(), record)) return group.database.corrupt();
    record.word = StateHash::record_word(Record::kSpace, cursor.key(), cursor.value());
    if (wants(cursor.key(), record)) {
      // End a full page at the last record taken, so its cursor reveals no record that is hidden.
      if (limit-- == 0) return last_taken ? last_taken : last;
      const EngineResult<std::size_t> further = take(cursor.key(), record);
      if (!further) return further.error();
      bytes += *further;
      last_taken = cursor.key();
    }
    bytes += cursor.key().size() + cursor.value().size();
    last = cursor.key();
  }
  if (auto done = cursor.status(); !done) return done.error();
  return std::optional<std::string>();
}

/// Collects what is overdue in one group, until it has enough for the next step.
struct OverdueWalk {
  const Groups& groups;
  const FrozenGroup& group;
  Overdue found{};

  [[nodiscard]] bool has_enough() const {
    constexpr std::size_t kKeysMax = 1000;
    return found.has_lease || found.removal.operations().size() >= kKeysMax;
  }

  EngineResult<void> look_at_lease(const FrozenGroup& where, LeaseId id) {
    const auto lease = where.read<LeaseRecord>(numbered_key(id));
    if (!lease) return lease.error();
    const raft::GroupId home = partition_group(home_of(id));
    if (lease->stored() && (lease->ended() || lease->branch == 0 || home == where.id)) {
      found.has_lease |= lease->ended() || lease->deadline_ms <= where.head.lease_elapsed;
      return {};
    }
    // Only the granting partition knows the deadline of a lease.
    if (home == where.id || groups.find(home) == nullptr) return {};
    const auto at_home = freeze_group(group.database, groups, home);
    if (!at_home) return at_home.error();
    return look_at_lease(*at_home, id);
  }

  EngineResult<void> look_at_item(std::string_view key, const ItemMeta& meta) {
    if (const LeaseId id = lease_in_word(meta.lease); id != 0) return look_at_lease(group, id);
    if (meta.lease == 0 || !group.owns(key)) return {};
    const auto life = group.read<KeyLifeRecord>(key);
    if (!life) return life.error();
    if (life->stored() && life->deadline_ms <= group.head.lease_elapsed)
      found.removal.require(key, meta.mod_revision).remove(key);
    return {};
  }

  EngineResult<void> look_at_use(const KeyUse& use) {
    if (use.lease != 0)
      if (auto done = look_at_lease(group, use.lease); !done) return done;
    if (use.range != nullptr) return look_at_range(*use.range, use.limit, use.reverse);
    const auto meta = group.meta_of(use.key);
    if (!meta) return meta.error();
    return *meta ? look_at_item(use.key, **meta) : EngineResult<void>();
  }

  /// Only keys that have not expired count towards the limit.
  EngineResult<void> look_at_range(const KeyRange& range, std::uint32_t limit, bool reverse) {
    Cursor cursor(group.database, group.prefix(Space::kCurrent), group.moment, false,
                  Cursor::Begin::kNowhere);
    cursor.leave_values_in_files();
    const std::size_t before = found.removal.operations().size();
    std::size_t seen = 0;
    for (cursor.seek_range(range, reverse); cursor.valid() && range.contains(cursor.key());
         cursor.next()) {
      if (has_enough() || seen++ >= limit + found.removal.operations().size() - before) break;
      const std::optional<ItemMeta> meta = parse_stored_item(cursor.value());
      if (!meta) return group.database.corrupt();
      if (auto done = look_at_item(cursor.key(), *meta); !done) return done;
    }
    return cursor.status();
  }
};

}  // namespace

Timers::Shown LeaseReader::timers(raft::GroupId group) const {
  const Group* const known = groups_.find(group);
  return known != nullptr ? known->timers.shown() : Timers::Shown();
}

void LeaseReader::hide_overdue(raft::GroupId group, std::uint64_t now_ms) const {
  Group* const known = groups_.find(group);
  if (known == nullptr) return;
  known->timers.set_pace(now_ms, groups_.clock_ms());
  known->timers.leave_backlog(now_ms);
}

bool LeaseReader::hides_expired() const {
  return groups_.hides_expired();
}

boost::system::result<Overdue> LeaseReader::overdue(
    raft::GroupId group, const Command& command,
    const std::function<bool(std::string_view)>& is_here) const {
  const auto frozen = freeze_group(database_, groups_, group);
  if (!frozen) return frozen.error();
  OverdueWalk walk{groups_, *frozen};
  EngineResult<void> done;
  for_each_key_use(command, [&](const KeyUse& use) {
    if (!done || walk.has_enough()) return;
    if (use.range != nullptr || is_here(use.key)) done = walk.look_at_use(use);
  });
  if (!done) return done.error();
  return std::move(walk.found);
}

boost::system::result<void> LeaseReader::search(raft::GroupId group, TimerSearch& so_far) const {
  constexpr std::size_t kTimersInStep = 1000;
  const auto frozen = freeze_group(database_, groups_, group);
  if (!frozen) return frozen.error();
  Cursor cursor(database_, frozen->prefix(Space::kTimer), frozen->moment, false,
                Cursor::Begin::kNowhere);
  cursor.seek(std::max(numbered_key(so_far.at_ms), so_far.from));
  for (std::size_t seen = 0; cursor.valid(); cursor.next()) {
    const std::optional<Timer> timer = parse_timer_key(cursor.key());
    if (!timer) return database_.corrupt();
    so_far = {timer->at_ms, std::string(cursor.key()), timer->space != Space::kKeyLife};
    if (so_far.done || ++seen > kTimersInStep) return {};
    const auto life = frozen->read<KeyLifeRecord>(timer->key);
    if (!life) return life.error();
    const auto meta = frozen->meta_of(timer->key);
    if (!meta) return meta.error();
    so_far.done = *meta && (*meta)->mod_revision == life->mod_revision;
    if (so_far.done) return {};
  }
  if (auto done = cursor.status(); !done) return done.error();
  so_far = {.at_ms = UINT64_MAX, .done = true};
  return {};
}

std::uint32_t LeaseReader::changes_of(raft::GroupId group, std::string_view lock) const {
  const Group* const known = groups_.find(group);
  return known != nullptr ? known->timers.changes_of(lock) : 0;
}

boost::system::result<LeaseReport> LeaseReader::lease(raft::GroupId group, LeaseId id,
                                                      std::size_t keys_max) const {
  const auto frozen = freeze_group(database_, groups_, group);
  if (!frozen) return frozen.error();
  const auto record = frozen->read<LeaseRecord>(numbered_key(id));
  if (!record) return record.error();
  LeaseReport report = frozen->blank_report();
  report.leases.push_back(record->status(id, report.now_ms));
  if (record->alive() && record->keys != 0 && keys_max != 0)
    if (auto done = list_attached(*frozen, id, keys_max, report); !done) return done.error();
  return report;
}

boost::system::result<LeaseReport> LeaseReader::lock(raft::GroupId group,
                                                     std::string_view name) const {
  const auto frozen = freeze_group(database_, groups_, group);
  if (!frozen) return frozen.error();
  if (!frozen->owns(name)) return EngineError::kMoved;
  const auto record = frozen->read<LockRecord>(name);
  if (!record) return record.error();
  LeaseReport report = frozen->blank_report();
  report.lock = record->status(report.now_ms);
  return report;
}

boost::system::result<LeaseList> LeaseReader::list(raft::GroupId group,
                                                   const LeaseListRequest& asked) const {
  const auto frozen = freeze_group(database_, groups_, group);
  if (!frozen) return frozen.error();
  LeaseList list{.revision = frozen->head.last_revision};
  const auto wants = [&asked](std::string_view /*id*/, const LeaseRecord& lease) {
    return lease.alive() && !lease.is_branch() &&
           (asked.granted_by == 0 || lease.granted_by == asked.granted_by);
  };
  const auto take = [&](std::string_view key, const LeaseRecord& lease) {
    list.leases.push_back(
        {.id = ByteReader(key).be<LeaseId>(),
         .ttl = std::chrono::milliseconds(lease.ttl_ms),
         .remaining = std::chrono::milliseconds(lease.remaining_ms(frozen->head.lease_elapsed)),
         .granted_by = lease.granted_by});
    return std::size_t{0};
  };
  auto next = walk_records<LeaseRecord>(*frozen, {}, asked.cursor, asked.limit, wants, take);
  if (!next) return next.error();
  list.next = std::move(*next);
  return list;
}

boost::system::result<LockList> LeaseReader::list(raft::GroupId group,
                                                  const LockListRequest& asked) const {
  const auto frozen = freeze_group(database_, groups_, group);
  if (!frozen) return frozen.error();
  if (frozen->ownership && frozen->ownership->frozen()) return EngineError::kMoved;
  LockList list{.revision = frozen->head.last_revision};
  const auto is_held = [&frozen](std::string_view name, const LockRecord& lock) {
    return lock.holder && frozen->owns(name);
  };
  const auto take = [&](std::string_view name, const LockRecord& lock) {
    list.locks.push_back(lock_state_of(name, lock.status(frozen->head.lease_elapsed)));
    list.locks.back().revision = list.revision;
    return list_waiters(*frozen, lock, list.locks.back());
  };
  auto next =
      walk_records<LockRecord>(*frozen, asked.prefix, asked.cursor, asked.limit, is_held, take);
  if (!next) return next.error();
  list.next = std::move(*next);
  return list;
}

}  // namespace cairn::kv
