#include "kv/engine/lease_reader.h"

#include <optional>
#include <string>

#include "kv/command/lease_command.h"
#include "kv/engine/digest.h"
#include "kv/engine/groups.h"
#include "kv/engine/lease_records.h"
#include "kv/storage/database.h"

namespace cairn::kv {
namespace {

/// A group as of one moment.
struct FrozenGroup {
  const Database& database;
  Moment moment;
  raft::GroupId id = 0;
  GroupRecord head;

  [[nodiscard]] std::string prefix(Space space) const {
    return space_prefix(id, head.generation, space);
  }
  [[nodiscard]] LeaseReport blank_report() const {
    return {.now_ms = head.lease_elapsed, .revision = head.last_revision};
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

EngineResult<FrozenGroup> freeze_group(const Database& database, raft::GroupId group) {
  const Moment moment = database.moment();
  const EngineResult<GroupRecord> head = read_group(database, moment, group);
  if (!head) return head.error();
  return FrozenGroup{database, moment, group, *head};
}

/// Lists the keys whose items still have the revision that attached them.
EngineResult<void> list_attached(const FrozenGroup& group, LeaseId id, std::size_t keys_max,
                                 LeaseReport& report) {
  constexpr std::size_t kBytesMax = 4u << 20;
  const std::string items = group.prefix(Space::kCurrent);
  Cursor cursor(group.database, group.prefix(Space::kLeaseKey) + numbered_key(id), group.moment,
                false);
  std::string item;
  for (std::size_t bytes = 0; cursor.valid() && !report.more; cursor.next()) {
    const auto found = group.database.get(items + std::string(cursor.key()), &item, group.moment);
    if (!found) return found.error();
    if (!*found) continue;
    const std::optional<ItemMeta> meta = parse_item_trailer(item);
    if (!meta) return group.database.corrupt();
    if (meta->mod_revision != decode_revision(cursor.value())) continue;
    bytes += cursor.key().size();
    report.more = report.keys.size() == keys_max || bytes > kBytesMax;
    if (!report.more) report.keys.emplace_back(cursor.key());
  }
  return cursor.status();
}

}  // namespace

Timers::Shown LeaseReader::timers(raft::GroupId group) const {
  const Group* const known = groups_.find(group);
  return known != nullptr ? known->timers.shown() : Timers::Shown();
}

std::uint32_t LeaseReader::changes_of(raft::GroupId group, std::string_view lock) const {
  const Group* const known = groups_.find(group);
  return known != nullptr ? known->timers.changes_of(lock) : 0;
}

boost::system::result<LeaseReport> LeaseReader::lease(raft::GroupId group, LeaseId id,
                                                      std::size_t keys_max) const {
  const auto frozen = freeze_group(database_, group);
  if (!frozen) return frozen.error();
  const auto record = frozen->read<LeaseRecord>(numbered_key(id));
  if (!record) return record.error();
  LeaseReport report = frozen->blank_report();
  report.leases.push_back(record->standing(id, report.now_ms));
  if (record->alive() && record->keys != 0)
    if (auto done = list_attached(*frozen, id, keys_max, report); !done) return done.error();
  return report;
}

boost::system::result<LeaseReport> LeaseReader::lock(raft::GroupId group,
                                                     std::string_view name) const {
  const auto frozen = freeze_group(database_, group);
  if (!frozen) return frozen.error();
  const auto record = frozen->read<LockRecord>(name);
  if (!record) return record.error();
  LeaseReport report = frozen->blank_report();
  report.lock = record->standing(report.now_ms);
  return report;
}

}  // namespace cairn::kv
