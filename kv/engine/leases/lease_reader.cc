#include "kv/engine/leases/lease_reader.h"

#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "kv/command/codec/lease_command.h"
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
  const std::string items = group.prefix(Space::kCurrent);
  Cursor cursor(group.database, group.prefix(Space::kLeaseKey) + numbered_key(id), group.moment,
                false);
  std::string item;
  for (std::size_t bytes = 0; cursor.valid() && !report.more; cursor.next()) {
    if (!group.owns(cursor.key())) continue;
    const auto found =
        group.database.get_stored(items + std::string(cursor.key()), &item, group.moment);
    if (!found) return found.error();
    if (!*found) continue;
    const std::optional<ItemMeta> meta = parse_stored_item(item);
    if (!meta) return group.database.corrupt();
    if (meta->mod_revision != decode_revision(cursor.value())) continue;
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
