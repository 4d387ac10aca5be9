#include "kv/engine/core/groups.h"

#include <chrono>
#include <utility>

namespace cairn::kv {
namespace {

EngineResult<StateHash> count_state_hash(const Database& database, const Schema& schema,
                                         raft::GroupId id, std::uint64_t generation) {
  StateHash hash;
  Cursor cursor(database, generation_prefix(id, generation), nullptr, false);
  for (; cursor.valid(); cursor.next()) schema.hash(cursor.key(), cursor.value(), hash);
  if (auto done = cursor.status(); !done) return done.error();
  return hash;
}

}  // namespace

EngineResult<StateHash> load_state_hash(Database& database, const Schema& schema, raft::GroupId id,
                                        const GroupRecord& record) {
  std::string bytes;
  const EngineResult<bool> found = database.get(state_hash_key(id), &bytes);
  if (!found) return found.error();
  if (*found)
    if (const auto hash = StateHash::decode(bytes, record)) return *hash;
  EngineResult<StateHash> counted = count_state_hash(database, schema, id, record.generation);
  if (!counted) return counted;
  if (*found) counted->odd_at = StateHash::decode_odd(bytes, record);
  RecordBatch batch;  // Store the hash, so that it is not recomputed at every start.
  batch.put(state_hash_key(id), counted->encode(record));
  if (auto done = database.write(batch, {}); !done) return done.error();
  return counted;
}

EngineResult<void> Group::adopt(const GroupRecord& head, const StateHash& state,
                                const Database& database) {
  record = head;
  hash = state;
  marks.reset();
  noted_upto = head.last_revision;
  current_prefix = prefix(Space::kCurrent);
  forget_which_keys_exist();
  observers.clear();
  needs_replaced = false;
  history_window_ms = 0;
  quota_check = nullptr;
  tables.clear();
  holdings.reset();
  EngineResult<OwnershipPtr> stored = read_ownership(database, nullptr, id, record);
  if (!stored) return stored.error();
  ownership = std::move(*stored);
  if (auto done = open_tables(database); !done) return done;
  undecided.reached(record.last_revision);
  publish();
  return {};
}

void Group::forget_which_keys_exist() {
  greatest_key.reset();
  began_empty = false;
}

void Group::find_greatest_key(const Database& database) {
  Cursor cursor(database, current_prefix, nullptr, false, Cursor::Begin::kNowhere);
  cursor.leave_values_in_files();
  cursor.seek_below({});
  if (!cursor.passed()) return;
  began_empty = !cursor.valid();
  greatest_key = began_empty ? std::string_view() : cursor.key();
}

EngineResult<void> Group::open_tables(const Database& database) {
  auto place = tables.begin();
  for (const TableType& type : schema.tables()) {
    if (type.since > record.level) continue;
    if (place == tables.end() || place->type != &type) {
      std::unique_ptr<Table> table = type.make(*this);
      if (auto done = table->load(database, record.counts.of(type.first_space)); !done) return done;
      place = tables.insert(place, {&type, std::move(table)});
    }
    ++place;
  }
  return {};
}

void Group::save_tables(Changes& changes) {
  undecided.reached(record.last_revision);
  for (const auto& [type, table] : tables) {
    table->save(changes);
    if (type->counted) record.counts.set(type->first_space, table->count());
  }
}

GroupMaintenance Group::maintenance() const {
  return {.history = {std::chrono::milliseconds(published.history_window_ms),
                      published.history_bytes_max},
          .history_chosen = published.history_chosen,
          .history_due_ms = published.history_due_ms,
          .usage_incomplete = published.usage_incomplete,
          .quotas_pending = published.quotas_pending,
          .serves_etcd = published.serves_etcd,
          .compacted = published.history_compacted,
          .time = {.has_timeline = published.has_timeline,
                   .lead_ms = published.time_lead_ms,
                   .last_entry_ms = published.last_entry_ms,
                   .last_handover_ms = published.last_handover_ms,
                   .date = published.date,
                   .misdated_until = published.misdated_until,
                   .misdated_from = published.misdated_from}};
}

Table* Group::table_of(Space space) const {
  for (const auto& [type, table] : tables)
    if (type->first_space <= space && space <= type->last_space) return table.get();
  return nullptr;
}

void Group::publish_time() {
  constexpr auto kRelease = std::memory_order_release;
  const Timeline& timeline = record.timeline;
  const bool has_changes = ownership && !ownership->changes.empty();
  published.time_lead_ms.store(timeline.time_at(0), kRelease);
  published.last_entry_ms.store(record.log_time_ms(), kRelease);
  published.last_handover_ms.store(
      has_changes ? record.log_time_of(ownership->changes.back().revision) : 0, kRelease);
  published.date.store(timeline.date(), kRelease);
  published.misdated_from.store(timeline.misdated().from, kRelease);
  published.misdated_until.store(timeline.misdated().until, kRelease);
  published.has_timeline.store(timeline.begun(), kRelease);
}

void Group::publish() {
  publish_time();
  // Publish the ownership before the revision, so whoever sees a freeze's revision sees the freeze.
  published.ownership.set(ownership);
  // The generation also precedes the revision: whoever sees the revision at which keys arrived must
  // read the generation that has them.
  published.generation.store(record.generation, std::memory_order_release);
  late_in_batch.clear();
  // Require kReshardingLevel, since below it even a plain batch can be refused for its map's epoch.
  published.takes_plain_batches.store(record.level >= kReshardingLevel && quota_check == nullptr &&
                                          !ownership && undecided.prepared().empty(),
                                      std::memory_order_release);
  published.last_change.store(record.change_bound(), std::memory_order_release);
  published.last_removal.store(removal_bound(), std::memory_order_release);
  published.revision.store(record.last_revision, std::memory_order_release);
  published.level.store(record.level, std::memory_order_relaxed);
  published.sessions.store(record.counts.of(Space::kSession), std::memory_order_relaxed);
  published.idempotency_records.store(record.counts.of(Space::kIdempotency),
                                      std::memory_order_relaxed);
  timers.publish(record.lease_elapsed);
  holdings.publish();
  if (record.applied != 0) marks.publish(record.applied, hash);
}

}  // namespace cairn::kv
