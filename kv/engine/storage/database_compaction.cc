// Compaction on demand. Flushes pause while LevelDB compacts a range, so ranges are kept short.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "kv/engine/storage/database.h"
#include "kv/engine/storage/leveldb/leveldb_slice.h"

namespace cairn::kv {
namespace {

/// Bounds the search for a range's end. It is longer than any key of the database.
constexpr std::size_t kRangeEndBytesMax = 8u << 10;
/// The search for ranges worth rewriting takes about kSweepSamples samples of the tables, at least
/// kSweepStrideBytesMin apart.
constexpr std::uint64_t kSweepSamples = 256, kSweepSampleBytes = 256u << 10;
constexpr std::uint64_t kSweepStrideBytesMin = 1u << 20, kSweepStepBytes = 16u << 20;
/// The error allowed in the size estimate of a range: up to a block per table at either end.
constexpr std::uint64_t kRangeSizeErrorBytes = 64u << 10;
/// A table's index and filter count as part of the range in which the table ends. A sample
/// that seems to hold garbage is therefore repeated with this many bytes, which outweigh them.
constexpr std::uint64_t kSweepConfirmationBytes = 4u << 20;
/// The last range may be too short for that, so it may also take this fraction of all tables.
constexpr std::uint64_t kIndexShareMax = 16;

/// The compaction phases, stored as the first byte of CompactionStep::next. They run in this order
/// because moving values leaves garbage in the value files, and collecting that garbage leaves
/// stale value pointers in the tables.
constexpr char kPlacingPhase = '1', kCollectingPhase = '2', kMergingPhase = '3';

KeyRange keys_from(const std::string& start, const std::optional<std::string>& end = std::nullopt) {
  return {start, end.value_or(std::string(kPastAllKeys))};
}

/// Returns the key about `bytes` of table data after `from`, or nullopt if less is left. It bisects
/// the tables' indexes, because an iterator would skip deleted keys, which also take space.
std::optional<std::string> end_of_range(const TableSet& tables, const std::string& from,
                                        std::uint64_t bytes) {
  if (tables.bytes_between(from, kPastAllKeys) <= bytes) return std::nullopt;
  for (std::string end; end.size() < kRangeEndBytesMax;) {
    end.push_back('\0');
    for (unsigned bit = 0x80; bit != 0; bit >>= 1) {
      const char lower = end.back();
      end.back() = static_cast<char>(static_cast<unsigned char>(lower) | bit);
      if (tables.bytes_between(from, end) > bytes) end.back() = lower;
    }
    if (tables.bytes_between(from, end) > bytes / 2) return end;
  }
  return std::nullopt;
}

/// Writes those of `keys` that lie in the range again, unchanged. LevelDB rewrites a
/// bottom-level table only if a newer table overlaps it, so values that were once kept for a
/// snapshot would otherwise stay. Nobody else may write meanwhile.
leveldb::Status touch_tables(leveldb::DB& db, leveldb::Slice begin, leveldb::Slice end,
                             const std::set<std::string>& keys) {
  leveldb::ReadOptions options;
  options.verify_checksums = true;
  options.fill_cache = false;
  leveldb::WriteBatch batch;
  for (const std::string& key : keys) {
    if (begin.compare(key) > 0 || end.compare(key) < 0) continue;
    std::string value;
    leveldb::Status found = db.Get(options, key, &value);
    if (!found.ok() && !found.IsNotFound()) return found;
    found.ok() ? batch.Put(key, value) : batch.Delete(key);
  }
  return db.Write(leveldb::WriteOptions(), &batch);
}

std::set<std::string> first_keys_of(const TableSet& tables) {
  std::set<std::string> keys;
  for (const TableRun& run : tables.runs)
    for (const auto& table : run.tables) keys.emplace(table->first());
  return keys;
}

leveldb::Status compact_range(leveldb::DB& db, const TableCatalog& catalog, leveldb::Slice begin,
                              leveldb::Slice end, std::set<std::string> touched_keys) {
  touched_keys.merge(first_keys_of(*catalog.current()));
  if (auto touched = touch_tables(db, begin, end, touched_keys); !touched.ok()) return touched;
  db.CompactRange(&begin, &end);
  leveldb::WriteBatch nothing;  // An empty write fetches the error of a failed compaction.
  return db.Write(leveldb::WriteOptions(), &nothing);
}

}  // namespace

std::optional<std::string> Database::end_of_tables(const std::string& from,
                                                   std::uint64_t bytes) const {
  return end_of_range(*catalog_.current(), from, bytes);
}

bool Database::between_flushes(const std::function<void()>& work) {
  if (timer_ != nullptr) env_->drain();
  if (failed()) return false;
  const auto run = [&work] {
    work();
    return leveldb::Status::OK();
  };
  // Without an executor no flush can be running, since each ends within the call that began it.
  return (env_->has_executor() ? flusher_.between_rounds(run) : run()).ok();
}

/// Compacts the range. If a snapshot held by the DeletionGuard kept garbage alive, flushes to
/// release that snapshot and compacts again.
leveldb::Status Database::compact_tables(leveldb::Slice begin, leveldb::Slice end,
                                         const std::set<std::string>& touched_keys) {
  const auto compact_once = [&] { return compact_range(*db_, catalog_, begin, end, touched_keys); };
  const std::uint64_t hindered = deletions_.hindered_merges();
  leveldb::Status status = flusher_.between_rounds(compact_once);
  if (!status.ok() || deletions_.hindered_merges() == hindered) return status;
  flusher_.run_round();
  return flusher_.between_rounds(compact_once);
}

/// Compacts `keys`. Also rewrites the start key, as the range may begin in a bottom-level table.
EngineResult<void> Database::compact(const KeyRange& keys) {
  if (failed() || !env_->has_executor()) return EngineError::kFailed;
  const std::uint64_t unseen = garbage_.batches_before_views();
  std::set<std::string> touched{keys.start};
  touched.erase("");
  const leveldb::Status status = compact_tables(keys.start, keys.end, touched);
  if (!status.ok()) return failure(status);
  garbage_.compacted(keys, unseen);
  remove_released_tables();
  return {};
}

std::uint64_t Database::all_table_bytes() const {
  return table_bytes(keys_from(""));
}

std::uint64_t Database::stored_bytes() const {
  const ValueFileMetrics values = values_.metrics();
  return all_table_bytes() + values.bytes + values.retired_bytes;
}

PlacementRule Database::placement() const {
  const PlacementRule rule = value_mover_.rule();
  return {rule.threshold, rule.compresses && compression_allowed_};
}

EngineResult<TableSurvey> Database::survey(const KeyRange& keys, std::uint64_t bytes_max) const {
  TableSurvey found;
  const leveldb::Status status =
      survey_tables(stored_records(), keys, bytes_max, placement(), values_.reader(), &found);
  if (!status.ok()) return failure(status);
  return found;
}

/// Moves misplaced values between the tables and the value files. If many bytes left the tables,
/// compacts the range at once, so that the values are not stored twice.
EngineResult<CompactionStep> Database::place_values(const std::string& from, std::uint64_t bytes) {
  if (placement().threshold == 0 && values_.empty()) return CompactionStep();
  EngineResult<TableSurvey> found =
      survey(keys_from(from), std::min<std::uint64_t>(bytes, buffer_bytes_));
  if (!found) return found.error();
  if (found->misplaced.empty() || !values_.has_ample_room())
    return CompactionStep{.next = found->next,
                          .bytes_left = found->bytes_to_files + found->bytes_to_tables};
  value_mover_.move_with_next_flush(std::move(found->misplaced));
  values_.request_collection(false);
  flusher_.run_round();
  if (found->bytes_to_files > found->record_bytes / 8)
    if (auto done = compact(keys_from(from, found->next)); !done) return done.error();
  return CompactionStep{found->next};
}

EngineResult<CompactionStep> Database::collect_marked(bool is_first) {
  if (is_first) values_.mark_all_garbage();
  values_.remove_dropped(flusher_.flushes());
  if (!values_.has_marked()) return CompactionStep();
  (void)collect_values(false);
  if (auto status = flusher_.between_rounds([] { return leveldb::Status(); }); !status.ok())
    return failure(status);
  return CompactionStep{"more"};
}

EngineResult<CompactionStep> Database::merge_tables(const std::string& from, std::uint64_t bytes) {
  CompactionStep step{end_of_tables(from, bytes)};
  const KeyRange keys = keys_from(from, step.next);
  const bool is_hindered = garbage_.has_old_view();
  if (auto done = compact(keys); !done) return done.error();
  if (is_hindered) {
    const EngineResult<TableSurvey> live = survey(keys, UINT64_MAX);
    if (!live) return live.error();
    const std::uint64_t stored = table_bytes(keys);
    if (stored > live->needed_bytes + kRangeSizeErrorBytes)
      step.bytes_left = stored - live->needed_bytes;
  }
  if (step.next) return step;
  values_.remove_dropped(flusher_.flushes());
  const ValueFileMetrics values = values_.metrics();
  step.bytes_left += values.bytes - values.live_bytes + values.retired_bytes;
  return step;
}

EngineResult<CompactionStep> Database::compact(const std::string& from, std::uint64_t bytes) {
  if (failed() || !env_->has_executor()) return EngineError::kFailed;
  lasting_.drop_cursors();
  const std::uint64_t before = stored_bytes();
  const char phase = from.empty() ? kPlacingPhase : from.front();
  const std::string key = from.substr(from.empty() ? 0 : 1);
  EngineResult<CompactionStep> step = [&] {
    if (phase == kPlacingPhase) return place_values(key, bytes);
    return phase == kCollectingPhase ? collect_marked(key.empty()) : merge_tables(key, bytes);
  }();
  if (!step) return step;
  if (std::optional<std::string>& next = step->next)
    next = phase + *next;
  else if (phase != kMergingPhase)
    next = std::string(1, phase == kPlacingPhase ? kCollectingPhase : kMergingPhase);
  step->bytes_before = before;
  step->bytes_after = stored_bytes();
  return step;
}

EngineResult<std::optional<std::string>> Database::sweep(const std::string& from,
                                                         bool seeks_garbage) {
  if (failed() || !env_->has_executor()) return EngineError::kFailed;
  const EngineResult<TableSurvey> sample = survey(keys_from(from), kSweepSampleBytes);
  if (!sample) return sample.error();
  const auto holds_garbage = [&](const TableSurvey& live) {
    const std::uint64_t indexes = live.next ? 0 : all_table_bytes() / kIndexShareMax;
    return table_bytes(keys_from(from, live.next)) >
           live.needed_bytes * 3 / 2 + kRangeSizeErrorBytes + indexes;
  };
  bool merges = seeks_garbage && holds_garbage(*sample);
  if (merges) {
    const EngineResult<TableSurvey> longer = survey(keys_from(from), kSweepConfirmationBytes);
    if (!longer) return longer.error();
    merges = holds_garbage(*longer);
  }
  EngineResult<CompactionStep> step = CompactionStep();
  if (sample->bytes_to_files > sample->record_bytes / 2 && values_.has_ample_room()) {
    step = place_values(from, kSweepStepBytes);
  } else if (merges) {
    flusher_.run_round();  // Newly allowed compression takes effect only at a flush.
    step = merge_tables(from, kSweepStepBytes);
  } else if (const auto& next = sample->next) {
    const std::uint64_t stride = std::max(all_table_bytes() / kSweepSamples, kSweepStrideBytesMin);
    step->next = end_of_tables(*next, stride).value_or(*next);
  }
  if (!step) return step.error();
  return step->next;
}

}  // namespace cairn::kv
