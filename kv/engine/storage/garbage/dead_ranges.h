// Ranges that are known to hold only deleted keys, so that a cursor can jump over them. Without
// them, a queue's first item would be found only after a walk over all the deleted items before it.
//
// The ranges are only a cache: they change what a read costs, never what it finds.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command/util/range.h"
#include "kv/engine/storage/buffer/record_batch.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

/// Sorts after every key of the database.
inline constexpr std::string_view kPastAllKeys = "\xff\xff";

/// A range in which LevelDB has no live key: strictly between `below` and `above`, where an empty
/// key leaves that side open. Keys that are overridden by the memtable being flushed do not count.
struct TableGap {
  std::string below, above;

  [[nodiscard]] bool ends_after(std::string_view key) const { return above.empty() || key < above; }
};
using TableGaps = std::vector<TableGap>;  // sorted and disjoint

/// Return the gap that contains the keys right above `key`, or right below `bound`, or null. An
/// empty bound lies above all keys.
[[nodiscard]] const TableGap* gap_above(const TableGaps& gaps, std::string_view key);
[[nodiscard]] const TableGap* gap_below(const TableGaps& gaps, std::string_view bound);
/// Returns the union of two lists of empty key ranges.
[[nodiscard]] TableGaps union_of_gaps(TableGaps gaps, const TableGaps& more);

/// A range in which neither the write buffer nor LevelDB has a live key. Its end is never open.
struct DeletedRun {
  KeyRange keys;
  std::uint64_t flushes = 0;  // the number of finished flushes when the run was found
  unsigned splits = 0;        // how often a put has split the run since
};

/// The key ranges without live keys in one snapshot of the database. The object is immutable.
struct DeadRanges {
  TableGaps gaps;
  std::vector<DeletedRun> runs;  // sorted and disjoint
  /// The number of batches in LevelDB, shared by all snapshots taken between the same two flushes.
  /// While a snapshot holds this pointer, LevelDB keeps the records that later batches deleted.
  std::shared_ptr<const std::uint64_t> era = std::make_shared<const std::uint64_t>(0);

  /// Returns the run of deleted keys that contains `key`, or null.
  [[nodiscard]] const DeletedRun* run_around(std::string_view key) const;
};

/// Keeps the current DeadRanges correct while the database changes. It is thread-safe, and its
/// mutex may be taken while the write buffer's mutex is held.
class DeadRangeIndex {
 public:
  [[nodiscard]] std::shared_ptr<const DeadRanges> current() const;

  /// A scope guard for writing a batch. It splits any DeletedRun that contains the key of a put,
  /// before that put is visible.
  class Writing {
   public:
    Writing(DeadRangeIndex& index, const RecordBatch& batch);
    ~Writing();
    Writing(const Writing&) = delete;
    Writing& operator=(const Writing&) = delete;

   private:
    DeadRangeIndex& index_;
  };

  /// Starts recording `keys` as a DeletedRun, or returns false if another claim() is in progress.
  /// The caller then checks on a new snapshot that the keys are absent, and calls end_claim(). So
  /// no concurrent put is missed.
  [[nodiscard]] bool claim(const KeyRange& keys);
  /// Ends claim(), and records the keys that proved to be `absent`, if any, as a DeletedRun.
  void end_claim(std::optional<KeyRange> absent);

  void set_gaps(TableGaps gaps);
  /// Records that the first `batches` batches are flushed. Returns the previous DeadRanges::era.
  std::weak_ptr<const std::uint64_t> begin_era(std::uint64_t batches);

 private:
  void see_puts(const RecordBatch& batch) CAIRN_REQUIRES(mutex_);

  mutable port::Mutex mutex_;
  std::shared_ptr<const DeadRanges> current_ CAIRN_GUARDED_BY(mutex_) =
      std::make_shared<const DeadRanges>();
  const RecordBatch* writing_ CAIRN_GUARDED_BY(mutex_) = nullptr;
  /// A put into this range truncates it at that key.
  std::optional<KeyRange> claim_ CAIRN_GUARDED_BY(mutex_);
  std::uint64_t flushes_ CAIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace cairn::kv
