// Keeps deleted keys from costing anything for long. Each flush finds the gaps that it leaves in
// LevelDB, so that cursors jump over them; steps in the background compact them away.
//
// A gap is remembered by a few keys within it, and is found again from those at every flush. That
// takes a few searches, since the cursors use the gaps of the flush before.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "kv/storage/dead_ranges.h"
#include "kv/storage/garbage_map.h"
#include "kv/storage/types.h"

namespace cairn::kv {

class Database;

class GarbageCollector {
 public:
  explicit GarbageCollector(Database& database) : database_(database) {}

  [[nodiscard]] DeadRangeIndex& dead_ranges() { return index_; }

  // --- apply thread
  /// Notes a record of about `bytes` that the next batch deletes.
  void note(std::string_view key, std::uint64_t bytes) { map_.note(key, bytes, batches_ + 1); }
  void batch_written() { ++batches_; }

  // --- background: before and after a flush moves the first `batches` batches to LevelDB
  void before_move(std::uint64_t batches);
  void after_move(std::uint64_t batches);

  // --- any thread
  /// Cursors report here. `keys` is a long run of deleted keys at some earlier moment.
  void saw_run(const KeyRange& keys);
  void saw_gap(const std::string& key);
  void count(std::uint64_t blocks, std::uint64_t marks);

  /// While nobody writes, `calm` is set, and smaller amounts are worth the work.
  [[nodiscard]] bool has_work(bool calm) const;
  /// Takes one bounded step and waits for it. Returns false if nothing was left to do. It must not
  /// run on the background executor, nor beside Database::compact().
  [[nodiscard]] bool step(bool calm);
  [[nodiscard]] GarbageMetrics metrics() const;

 private:
  /// Finds the gaps around `probes_` and `fresh`. It must not run beside a move or another survey.
  [[nodiscard]] TableGaps survey(const std::set<std::string>& fresh, bool with_moving,
                                 std::uint64_t batches);
  [[nodiscard]] GarbageMap::Terms terms(bool calm) const;

  Database& database_;
  DeadRangeIndex index_;
  GarbageMap map_;
  std::uint64_t batches_ = 0;
  std::set<std::string> probes_;  // keys within the known gaps
  TableGaps gaps_after_move_;
  std::atomic<std::uint64_t> compactions_{0}, blocks_read_{0}, marks_passed_{0};

  mutable std::mutex mutex_;
  std::set<std::string> reported_;                       // keys in gaps that cursors ran into
  std::deque<std::weak_ptr<const std::uint64_t>> eras_;  // that have ended, oldest first
};

}  // namespace cairn::kv
