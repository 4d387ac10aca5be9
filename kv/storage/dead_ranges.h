// Ranges that are known to hold only deleted keys, so that a cursor can jump over them. Without
// them, a queue's first item would be found only after a walk over all the deleted items before it.
//
// The ranges are only a cache: they change what a read costs, never what it finds.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command/range.h"
#include "kv/storage/record_batch.h"

namespace cairn::kv {

/// A range in which LevelDB has no live key: strictly between `below` and `above`, where an empty
/// key leaves that side open. Keys that are overridden by the memtable being flushed do not count.
struct TableGap {
  std::string below, above;

  [[nodiscard]] bool ends_after(std::string_view key) const { return above.empty() || key < above; }
};
using TableGaps = std::vector<TableGap>;  // sorted and disjoint

/// Returns gaps that cover the keys of both lists.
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

  /// Returns null if no run contains the key.
  [[nodiscard]] const DeletedRun* run_around(std::string_view key) const;
};

/// Keeps the current DeadRanges correct while the database changes. It is thread-safe, and its
/// mutex may be taken while the write buffer's mutex is held.
class DeadRangeIndex {
 public:
  [[nodiscard]] std::shared_ptr<const DeadRanges> current() const;

  /// A scope guard for writing a batch. It splits the runs at each put before the put is visible.
  class Writing {
   public:
    Writing(DeadRangeIndex& index, const RecordBatch& batch);
    ~Writing();
    Writing(const Writing&) = delete;
    Writing& operator=(const Writing&) = delete;

   private:
    DeadRangeIndex& index_;
  };

  /// Begins to add a run, or returns false if another claim is open. The caller then checks on a
  /// new snapshot that the keys are absent, and calls end_claim(). So no concurrent put is missed.
  [[nodiscard]] bool claim(const KeyRange& keys);
  /// Ends the claim, and records as a run the claimed keys that proved to be `absent`, if any.
  void end_claim(std::optional<KeyRange> absent);

  void set_gaps(TableGaps gaps);
  /// Notes that LevelDB has the first `batches` batches now, and returns the era that has ended.
  std::weak_ptr<const std::uint64_t> begin_era(std::uint64_t batches);

 private:
  void see_puts(const RecordBatch& batch);

  mutable std::mutex mutex_;
  std::shared_ptr<const DeadRanges> current_ = std::make_shared<const DeadRanges>();
  const RecordBatch* writing_ = nullptr;
  std::optional<KeyRange> claim_;  // A put into this range truncates it at that key.
  std::uint64_t flushes_ = 0;
};

}  // namespace cairn::kv
