#include "kv/engine/snapshot/backup_source.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "kv/command/codec/config_records.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/policy.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/engine/core/cut_point.h"
#include "kv/engine/core/digest.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/core/lease_records.h"
#include "kv/engine/core/ownership.h"
#include "kv/engine/history/history_records.h"
#include "kv/engine/history/past_view.h"
#include "kv/engine/retries/idempotency_table.h"
#include "kv/engine/snapshot/snapshot.h"
#include "kv/engine/snapshot/snapshot_chunk.h"

namespace cairn::kv {
namespace {

/// A snapshot at a lower feature level, without the records of the tables above that level. Each
/// chunk is encoded again, because the level is in every chunk and under the digest.
class LoweredSnapshot final : public SnapshotSource {
 public:
  LoweredSnapshot(std::unique_ptr<SnapshotSource> snapshot, const Schema& schema,
                  FeatureLevel level)
      : snapshot_(std::move(snapshot)), schema_(schema), level_(level) {}

  const raft::SnapshotMeta& meta() const override { return snapshot_->meta(); }

  boost::system::result<std::optional<std::string>> next(std::size_t bytes_max) override {
    auto chunk = snapshot_->next(bytes_max);
    if (!chunk || !chunk->has_value()) return chunk;
    if (auto read = reader_.read(**chunk); !read) return read.error();
    if (!digest_)
      if (auto begun = begin(*reader_.head()); !begun) return begun.error();
    for (;;) {
      const EngineResult<bool> more = reader_.next();
      if (!more) return more.error();
      if (!*more) break;
      if (!schema_.has_table_for(level_, reader_.key())) continue;
      // An older version knows the table of settings, but not all records in it.
      if (reader_.key().starts_with(char{kConfigTable}) &&
          level_of_config_record(reader_.key().substr(1), reader_.value()) > level_)
        continue;
      add_retimed(reader_.key(), reader_.value());
    }
    std::optional<StreamTail> tail = reader_.tail();
    if (tail) tail = StreamTail{entries_, digest_->value()};
    return std::optional<std::string>(writer_.take(tail));
  }

 private:
  void add(std::string_view key, std::string_view value) {
    ++entries_;
    digest_->add(key, value);
    writer_.add(key, value);
  }

  void add_retimed(std::string_view key, std::string_view value) {
    const auto space = static_cast<Space>(key.front());
    const auto retime = schema_.owner(space)->retime;
    if (retime == nullptr || later_by_ms_ == 0) return add(key, value);
    std::string rest(key.substr(1)), changed(value);
    retime(space, rest, changed, later_by_ms_);
    add(key.front() + rest, changed);
  }

  EngineResult<void> begin(StreamHead head) {
    auto record = decode_replicated(head.replicated);
    if (!record) return EngineError::kCorrupt;
    // Below kTimelineLevel, the date of the last revision is the log time.
    later_by_ms_ = (record->last_revision >> kRevisionCounterBits) - record->log_time_ms();
    head.level = record->level = level_;
    head.replicated = encode_replicated(*record);
    writer_.begin(head);
    digest_.emplace(head.replicated);
    return {};
  }

  const std::unique_ptr<SnapshotSource> snapshot_;
  const Schema& schema_;
  const FeatureLevel level_;
  std::uint64_t entries_ = 0;
  std::uint64_t later_by_ms_ = 0;
  ChunkReader reader_;
  ChunkWriter writer_;
  std::optional<StateDigest> digest_;  // empty before the first chunk
};

/// Says whether the answer holds an item with a ttl, which an older version reads as a lease id.
bool has_item_with_ttl(const Answer& answer) {
  const auto has_ttl = [](const Item& item) { return item.ttl.count() != 0; };
  if (answer.previous && has_ttl(*answer.previous)) return true;
  if (answer.error || answer.record.empty()) return false;
  // Try to decode a transaction's result. An answer does not name its command, so this can fail.
  const Result<TxnResult> txn = txn_result_of(answer);
  return txn && std::any_of(txn->results.begin(), txn->results.end(), [&](const TxnOpResult& one) {
           return (one.item && has_ttl(*one.item)) ||
                  std::any_of(one.items.begin(), one.items.end(), has_ttl);
         });
}

/// Returns a feature level that can decode an answer stored for a session or an idempotency key.
FeatureLevel level_of_stored_answer(std::string_view stored) {
  const auto answer = decode_answer(stored);
  if (!answer) return kFirstLevel;
  if (reports_long_lease(*answer)) return kLongLeasesLevel;
  if (has_item_with_ttl(*answer) || answer->error >= Errc::kFutureRevision) return kItemTtlLevel;
  constexpr std::array kFirstRefusals{Errc::kRevisionMismatch, Errc::kIdempotencyMismatch,
                                      Errc::kOverloaded, Errc::kBadRequest, Errc::kNoLeader};
  const bool newer = answer->error && std::find(kFirstRefusals.begin(), kFirstRefusals.end(),
                                                *answer->error) == kFirstRefusals.end();
  return newer ? kAccessLevel : kFirstLevel;
}

/// Returns a level that can read all answers that a group at `level` keeps, and at least `needed`.
/// There may be millions, so the scan ends once no answer could raise the level.
EngineResult<FeatureLevel> level_with_answers(Cursor& cursor, FeatureLevel level,
                                              FeatureLevel needed) {
  const FeatureLevel highest = level >= kLongLeasesLevel ? kLongLeasesLevel
                               : level >= kItemTtlLevel  ? kItemTtlLevel
                                                         : std::min(level, kAccessLevel);
  for (const Space kept : {Space::kSessionAnswer, Space::kIdempotency}) {
    if (needed >= highest) break;
    const std::string space(1, static_cast<char>(kept));
    for (cursor.seek(space); needed < highest && cursor.valid() && cursor.key().starts_with(space);
         cursor.next()) {
      const std::string answer = kept == Space::kSessionAnswer
                                     ? std::string(cursor.value())
                                     : answer_in_idempotency_record(cursor.value()).value_or("");
      needed = std::max(needed, level_of_stored_answer(answer));
    }
    if (auto done = cursor.status(); !done) return done.error();
  }
  return std::min(needed, level);
}

EngineResult<FeatureLevel> level_needed(const Database& database, const Moment& moment,
                                        const Schema& schema, raft::GroupId group,
                                        const GroupRecord& record) {
  FeatureLevel needed = kFirstLevel;
  if (record.level == kFirstLevel) return needed;
  Cursor cursor(database, generation_prefix(group, record.generation), moment, false,
                Cursor::Begin::kNowhere);
  cursor.leave_values_in_files();
  const auto seek = [&cursor](Space space) {
    cursor.seek(std::string(1, static_cast<char>(space)));
  };
  const auto space = [&cursor] { return static_cast<Space>(cursor.key().front()); };
  for (const TableType& type : schema.tables()) {
    if (type.later_since > needed) {
      const std::string later = static_cast<char>(type.first_space) + std::string(type.later_keys);
      cursor.seek(later);
      if (auto done = cursor.status(); !done) return done.error();
      if (cursor.valid() && cursor.key().starts_with(later)) needed = type.later_since;
    }
    if (type.since <= needed) continue;
    for (seek(type.first_space); cursor.valid() && space() <= type.last_space; cursor.next()) {
      if (type.dispensable && type.dispensable({space(), cursor.key().substr(1), cursor.value()}))
        continue;
      needed = type.since;
      break;
    }
    if (auto done = cursor.status(); !done) return done.error();
  }
  for (seek(Space::kPolicy); cursor.valid() && space() == Space::kPolicy; cursor.next())
    needed = std::max(needed, level_of_policy_record(cursor.key().substr(1), cursor.value()));
  if (auto done = cursor.status(); !done) return done.error();
  const auto history =
      read_history_head(database, moment, space_prefix(group, record.generation, Space::kOldItem));
  if (!history) return history.error();
  if (*history && (*history)->needs_fifth_level()) needed = std::max(needed, kCompactionLevel);
  // Keep the timeline: a point-in-time restore must know which revisions have wrong timestamps.
  if (*history && (*history)->on() && record.timeline.misdated().until != 0)
    needed = std::max(needed, kTimelineLevel);
  // Leases and keys with a ttl need level 5, from which on a lease may record who granted it and an
  // item records its ttl.
  for (const Space timed : {Space::kLease, Space::kKeyLife}) {
    if (record.level < kItemTtlLevel) break;
    seek(timed);
    if (auto done = cursor.status(); !done) return done.error();
    if (cursor.valid() && space() == timed) needed = std::max(needed, kItemTtlLevel);
  }
  // History blocks need kItemTtlLevel: an old item may record a ttl even after its key is gone.
  if (record.level >= kItemTtlLevel) {
    const std::string blocks = static_cast<char>(Space::kOldItem) + std::string(kBlockKeyPrefix);
    cursor.seek(blocks);
    if (auto done = cursor.status(); !done) return done.error();
    if (cursor.valid() && cursor.key().starts_with(blocks))
      needed = std::max(needed, kItemTtlLevel);
  }
  if (record.level >= kLongLeasesLevel) {
    for (seek(Space::kLease); cursor.valid() && space() == Space::kLease; cursor.next()) {
      LeaseRecord lease;
      if (!decode_record(cursor.value(), lease)) return database.corrupt();
      if (is_long_lease_ttl(lease.ttl_ms)) needed = std::max(needed, kLongLeasesLevel);
    }
    if (auto done = cursor.status(); !done) return done.error();
  }
  return level_with_answers(cursor, record.level, needed);
}

}  // namespace

EngineResult<FeatureLevel> backup_level_of(const Database& database, const Schema& schema,
                                           raft::GroupId group) {
  const Moment moment = database.moment();
  const EngineResult<GroupRecord> record = read_group(database, moment, group);
  if (!record) return record.error();
  return level_needed(database, moment, schema, group, *record);
}

EngineResult<std::unique_ptr<SnapshotSource>> take_backup_source(const Database& database,
                                                                 const Schema& schema,
                                                                 std::uint64_t cluster,
                                                                 raft::GroupId group,
                                                                 const CutPoint* cut) {
  // Take a database snapshot before asking `cut` for the one at the backup's revision. If `cut` has
  // none yet, the group had not gone beyond that revision when our snapshot was taken.
  Moment moment = database.moment();
  if (Moment passed = cut != nullptr ? cut->moment() : nullptr) moment = std::move(passed);
  const EngineResult<GroupRecord> record = read_group(database, moment, group);
  if (!record) return record.error();
  if (cut != nullptr && record->last_revision > cut->revision()) return EngineError::kSuperseded;
  // A group that owns only some keys needs a CutPoint, so that all groups in the backup agree on
  // who owns each key.
  const EngineResult<OwnershipPtr> ownership = read_ownership(database, moment, group, *record);
  if (!ownership) return ownership.error();
  if (cut == nullptr && *ownership && !(*ownership)->owned.is_everything())
    return EngineError::kSuperseded;
  const EngineResult<FeatureLevel> level = level_needed(database, moment, schema, group, *record);
  if (!level) return level.error();
  auto snapshot = GroupSnapshot::at(database, moment, cluster, group, *record);
  if (*level == record->level) return snapshot;
  return std::unique_ptr<SnapshotSource>(
      std::make_unique<LoweredSnapshot>(std::move(snapshot), schema, *level));
}

}  // namespace cairn::kv
