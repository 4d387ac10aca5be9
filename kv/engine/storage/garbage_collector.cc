#include "kv/engine/storage/garbage_collector.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "kv/engine/storage/database.h"

namespace cairn::kv {
namespace {

/// A range without live keys (a gap) is remembered if it has at least kGapMarksMin tombstones in
/// the write buffer, or kGapBytesMin bytes in the tables.
constexpr std::uint64_t kGapMarksMin = 128;
constexpr std::uint64_t kGapBytesMin = 16u << 10;
constexpr std::uint64_t kMarkBytes = 32;
constexpr std::size_t kTableGapsMax = 256;
/// How many keys are remembered to find a deleted range again. Puts may split the range, and a
/// piece without such a key is forgotten.
constexpr std::size_t kProbesPerGap = 4;
constexpr std::size_t kReportedGapsMax = 64;
/// A merge of a table costs about as much as this many seeks in it.
constexpr std::uint64_t kOverlapsPerMerge = 512;
constexpr std::size_t kReportedOverlapsMax = 16;
constexpr std::uint64_t kGarbageBytesMin = 4u << 20;
constexpr std::uint64_t kGarbageBytesMinWhileCalm = 256u << 10;
/// Without a hint file, startup samples the tables for gaps: about kTableSamples keys, at least
/// kTableSampleBytesMin apart.
constexpr std::uint64_t kTableSamples = 64;
constexpr std::uint64_t kTableSampleBytesMin = 256u << 10;
constexpr std::uint64_t kSampledTableBytesMin = 1u << 20;

struct SurveyedGap {
  TableGap gap;
  std::vector<std::string> probes;
  std::uint64_t bytes = 0;
  bool grown = false;
};

KeyRange keys_within(const TableGap& gap) {
  return {key_after(gap.below), gap.above.empty() ? std::string(kPastAllKeys) : gap.above};
}

/// Returns keys from within each long run of deleted keys.
std::set<std::string> probes_in_runs(const Memtable& table) {
  std::set<std::string> probes;
  std::uint64_t run = 0;
  for (const Memtable::Entry& entry : table) {
    run = entry.newest != nullptr && entry.newest->removed ? run + 1 : 0;
    if (run != 0 && run % kGapMarksMin == 0) probes.emplace_hint(probes.end(), entry.key());
  }
  return probes;
}

/// Returns the range without live keys around `probe`, or nothing if the tables cannot be read.
std::optional<SurveyedGap> gap_around(const Database& database, const Moment& moment,
                                      const std::string& probe) {
  SurveyedGap found;
  Cursor cursor(database, {}, moment, false, Cursor::Begin::kNowhere);
  cursor.leave_values_in_files();
  cursor.seek(probe);
  if (!cursor.passed()) return std::nullopt;
  if (cursor.valid()) found.gap.above = cursor.key();
  cursor.seek_below(probe);
  if (!cursor.passed()) return std::nullopt;
  if (cursor.valid()) found.gap.below = cursor.key();
  const std::uint64_t stored = database.table_bytes(keys_within(found.gap));
  found.grown = cursor.marks_passed() >= kGapMarksMin;
  if (found.grown || stored >= kGapBytesMin)
    found.bytes = stored + cursor.marks_passed() * kMarkBytes;
  return found;
}

}  // namespace

TableGaps GarbageCollector::survey(const std::set<std::string>& fresh, bool with_moving,
                                   std::uint64_t batches) {
  const Moment whole = database_.moment();
  FrozenDatabase tables = *whole;
  tables.buffer.filling = nullptr;
  if (!with_moving) tables.buffer.moving = nullptr;
  tables.dead = std::make_shared<const DeadRanges>(DeadRanges{.gaps = whole->dead->gaps});
  tables.reports = false;
  const Moment moment(whole, &tables);

  std::set<std::string> probes = std::exchange(probes_, {});
  probes.insert(fresh.begin(), fresh.end());
  std::vector<SurveyedGap> found;
  for (const std::string& probe : probes) {
    if (found.empty() || (!found.back().gap.above.empty() && probe > found.back().gap.above)) {
      std::optional<SurveyedGap> next = gap_around(database_, moment, probe);
      if (!next) return {};
      found.push_back(std::move(*next));
    }
    found.back().probes.push_back(probe);
    if (!with_moving && fresh.contains(probe)) found.back().grown = true;
  }

  std::stable_sort(found.begin(), found.end(),
                   [](const auto& a, const auto& b) { return a.bytes > b.bytes; });
  TableGaps gaps;
  for (SurveyedGap& one : found) {
    if (one.bytes == 0 || gaps.size() == kTableGapsMax) break;
    for (std::size_t i = 0; i < kProbesPerGap; ++i)
      probes_.insert(one.probes[i * (one.probes.size() - 1) / (kProbesPerGap - 1)]);
    if (one.grown) map_.note_dead_range(keys_within(one.gap), one.bytes, batches);
    gaps.push_back(std::move(one.gap));
  }
  hints_.save(probes_);
  return union_of_gaps(std::move(gaps), {});
}

/// Samples the tables if the hint file is missing, as after an upgrade or perhaps a power cut.
void GarbageCollector::find_gaps_at_start() {
  std::optional<std::set<std::string>> probes = hints_.load();
  if (!probes) {
    const std::uint64_t stored = database_.all_table_bytes();
    if (stored < kSampledTableBytesMin) return;
    sample_tables(stored);
    probes = take_reported();
  }
  index_.set_gaps(survey(*probes, false, 0));
}

void GarbageCollector::sample_tables(std::uint64_t table_bytes) {
  const std::uint64_t stride = std::max(table_bytes / kTableSamples, kTableSampleBytesMin);
  Cursor cursor(database_, {}, nullptr, false, Cursor::Begin::kNowhere);
  cursor.leave_values_in_files();
  std::optional<std::string> key = std::string();
  for (std::uint64_t samples = 0; key && samples < 2 * kTableSamples; ++samples) {
    cursor.seek(*key);
    if (!cursor.valid()) return;
    key = database_.end_of_tables(std::string(cursor.key()), stride);
  }
}

std::set<std::string> GarbageCollector::take_reported() {
  const std::lock_guard lock(mutex_);
  return std::exchange(reported_, {});
}

/// Publishes the key ranges that are empty in LevelDB before or after the flush. Both sets are
/// valid during the flush, since readers find the records being flushed in the write buffer.
void GarbageCollector::before_move(std::uint64_t batches) {
  const WriteBuffer::Table moving = database_.moment()->buffer.moving;
  const std::set<std::string> fresh = probes_in_runs(*moving);
  gaps_after_move_ = fresh.empty() && probes_.empty() ? TableGaps() : survey(fresh, true, batches);
  index_.set_gaps(union_of_gaps(index_.current()->gaps, gaps_after_move_));
}

void GarbageCollector::after_move(std::uint64_t batches) {
  index_.set_gaps(std::exchange(gaps_after_move_, {}));
  map_.flushed(batches);
  const std::lock_guard lock(mutex_);
  std::erase_if(eras_, [](const auto& era) { return era.expired(); });
  eras_.push_back(index_.begin_era(batches));
}

void GarbageCollector::saw_run(const KeyRange& keys, std::uint64_t at) {
  if (!index_.claim(keys)) return;
  std::optional<KeyRange> absent = keys;
  try {
    // Recheck that the keys are absent only if a write has happened since the cursor saw them.
    if (const Moment whole = database_.moment(); whole->buffer.at != at) {
      FrozenDatabase now = *whole;
      now.reports = false;
      Cursor cursor(database_, {}, Moment(whole, &now), false, Cursor::Begin::kNowhere);
      cursor.leave_values_in_files();
      cursor.stop_at(keys.end);
      cursor.seek(keys.start);
      if (cursor.valid() && cursor.key() < keys.end) absent->end = cursor.key();
      if (!cursor.passed()) absent.reset();
    }
  } catch (...) {
    index_.end_claim(std::nullopt);
    throw;
  }
  index_.end_claim(std::move(absent));
}

void GarbageCollector::saw_gap(const std::string& key) {
  const std::lock_guard lock(mutex_);
  if (reported_.size() < kReportedGapsMax) reported_.insert(key);
}

void GarbageCollector::saw_overlap(std::string_view key) {
  if (++overlaps_seen_ % kOverlapsPerMerge != 0) return;
  const std::lock_guard lock(mutex_);
  if (overlaps_.size() < kReportedOverlapsMax) overlaps_.emplace(key);
}

bool GarbageCollector::merge_overlap() {
  std::unique_lock lock(mutex_);
  if (overlaps_.empty()) return false;
  const auto key = overlaps_.extract(overlaps_.begin());
  lock.unlock();
  if (!database_.failed()) database_.merge_at(key.value());
  return true;
}

void GarbageCollector::count(std::uint64_t blocks, std::uint64_t cached_blocks,
                             std::uint64_t marks) {
  if (cached_blocks != 0) cached_blocks_read_.fetch_add(cached_blocks, std::memory_order_relaxed);
  if (blocks != 0) blocks_read_.fetch_add(blocks, std::memory_order_relaxed);
  if (marks != 0) marks_passed_.fetch_add(marks, std::memory_order_relaxed);
}

/// Limits compaction to garbage that no snapshot can read, since LevelDB would keep the rest.
GarbageMap::Terms GarbageCollector::terms(bool calm) const {
  const std::uint64_t bytes_min = calm ? kGarbageBytesMinWhileCalm : kGarbageBytesMin;
  const std::lock_guard lock(mutex_);
  for (const auto& era : eras_)
    if (const auto batches = era.lock()) return {*batches, bytes_min};
  return {*index_.current()->era, bytes_min};
}

bool GarbageCollector::has_work(bool calm) const {
  if (runs_.has_probes() || database_.has_value_garbage(calm)) return true;
  if (database_.has_released_tables()) return true;
  if (database_.can_compact() && map_.may_have_work(terms(calm))) return true;
  const std::lock_guard lock(mutex_);
  return !reported_.empty() || (calm && !overlaps_.empty());
}

bool GarbageCollector::step(bool calm) {
  runs_.search();
  database_.remove_released_tables();
  if (const std::set<std::string> reported = take_reported(); !reported.empty()) {
    return database_.between_flushes(
        [&] { index_.set_gaps(survey(reported, false, *index_.current()->era)); });
  }
  const bool has_collected = database_.collect_values(calm) || (calm && merge_overlap());
  if (!database_.can_compact()) return has_collected;
  const std::optional<KeyRange> keys = map_.take(
      terms(calm), {[this](const KeyRange& range) { return database_.table_bytes(range); },
                    [this](const std::string& start, std::uint64_t bytes) {
                      return database_.end_of_tables(start, bytes);
                    }});
  if (!keys || !database_.compact(*keys)) return has_collected;
  ++compactions_;
  return true;
}

GarbageMetrics GarbageCollector::metrics() const {
  return {map_.bytes(), map_.unflushed_bytes(), compactions_,
          blocks_read_, marks_passed_,          map_.noted_bytes()};
}

}  // namespace cairn::kv
