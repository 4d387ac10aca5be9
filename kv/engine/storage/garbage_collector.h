// Keeps deleted keys from costing time and space for long. A gap is a key range in LevelDB without
// live keys. Each flush finds the gaps that it leaves, so that cursors jump over them, and steps in
// the background compact them away.
//
// A gap is remembered by a few keys within it, its probes, and is found again from those at every
// flush. That takes only a few searches, since the cursors use the gaps of the previous flush. The
// probes are also saved, so that a start finds the gaps before anything is applied.
//
// LevelDB merges overlapping tables that slow its own reads down, but it sees none of ours. So
// cursors report such tables, and the steps have them merged once writes pause.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "kv/engine/storage/common/types.h"
#include "kv/engine/storage/garbage/dead_ranges.h"
#include "kv/engine/storage/garbage/gap_hints.h"
#include "kv/engine/storage/garbage/garbage_map.h"
#include "kv/engine/storage/run_finder.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class Database;

class GarbageCollector {
 public:
  GarbageCollector(Database& database, GapHints hints)
      : database_(database), hints_(std::move(hints)), runs_(database) {}

  [[nodiscard]] DeadRangeIndex& dead_ranges() { return index_; }
  [[nodiscard]] RunFinder& runs() { return runs_; }
  /// Rediscovers the ranges of deleted keys by walking them. Call it once, before the first write.
  void find_gaps_at_start();

  // --- apply thread
  /// Notes a record of about `bytes` that the next batch deletes.
  void note(std::string_view key, std::uint64_t bytes) {
    map_.note(key, bytes, batches_ + 1);
    runs_.note(key);
  }
  /// Notes about `bytes` of garbage at a key that no scan has to skip, so that it costs only space.
  void note_space(std::string_view key, std::uint64_t bytes) {
    map_.note(key, bytes, batches_ + 1);
  }
  void batch_written() {
    ++batches_;
    runs_.batch_written();
  }

  // --- background: before and after a flush moves the first `batches` batches to LevelDB
  void before_move(std::uint64_t batches);
  void after_move(std::uint64_t batches);

  // --- any thread
  /// Cursors report through the next four functions. `keys` is a long run of deleted keys, as of
  /// batch number `at` of the write buffer.
  void saw_run(const KeyRange& keys, std::uint64_t at);
  void saw_gap(const std::string& key);
  /// A cursor has spent about the time of a seek because tables overlap at `key`.
  void saw_overlap(std::string_view key);
  void count(std::uint64_t blocks, std::uint64_t cached_blocks, std::uint64_t marks);

  /// Says whether step() may have work. `calm` means that the database gets no writes, which lowers
  /// the amount of garbage that is worth compacting.
  [[nodiscard]] bool has_work(bool calm) const;
  /// Runs one bounded step of garbage collection and waits for it. Returns false if nothing was
  /// left to do. It must not run on the background executor, nor concurrently with
  /// Database::compact().
  [[nodiscard]] bool step(bool calm);
  /// Returns how many batches were flushed before the oldest open snapshot. A compaction frees only
  /// the records that those batches replaced.
  [[nodiscard]] std::uint64_t batches_before_views() const { return terms(false).batch; }
  [[nodiscard]] bool has_old_view() const {
    return batches_before_views() < *index_.current()->era;
  }
  void compacted(const KeyRange& keys, std::uint64_t batches) {
    map_.forget_samples(keys, batches);
  }
  [[nodiscard]] GarbageMetrics metrics() const;
  [[nodiscard]] std::uint64_t cached_blocks_read() const { return cached_blocks_read_; }

 private:
  /// Finds the ranges without live keys around the keys in `probes_` and `fresh`. It must not
  /// overlap a flush or another survey().
  [[nodiscard]] TableGaps survey(const std::set<std::string>& fresh, bool with_moving,
                                 std::uint64_t batches);
  [[nodiscard]] GarbageMap::Terms terms(bool calm) const;
  /// Seeks to keys spread evenly over the tables, to discover long ranges of deleted keys.
  void sample_tables(std::uint64_t table_bytes);
  [[nodiscard]] std::set<std::string> take_reported();
  [[nodiscard]] bool merge_overlap();

  Database& database_;
  GapHints hints_;
  RunFinder runs_;
  DeadRangeIndex index_;
  GarbageMap map_;
  std::uint64_t batches_ = 0;
  std::set<std::string> probes_;  // keys within the known gaps
  TableGaps gaps_after_move_;
  std::atomic<std::uint64_t> compactions_{0}, blocks_read_{0}, marks_passed_{0};
  std::atomic<std::uint64_t> cached_blocks_read_{0}, overlaps_seen_{0};

  mutable port::Mutex mutex_;
  std::set<std::string> reported_ CAIRN_GUARDED_BY(mutex_);  // keys in gaps that cursors ran into
  std::set<std::string> overlaps_ CAIRN_GUARDED_BY(mutex_);  // a sample of saw_overlap()
  /// The eras that have ended, oldest first.
  std::deque<std::weak_ptr<const std::uint64_t>> eras_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
