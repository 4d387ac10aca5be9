// What is applied and not LevelDB's yet: the memtable that fills, and the one before it while its
// records move to LevelDB. Whoever reads looks here first.
//
// Written by the apply thread, moved by the engine's background, read by any thread. One lock
// covers both tables; nobody holds it for longer than a batch of values takes to copy.
#pragma once

#include <leveldb/write_batch.h>

#include <array>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kv/engine/storage/buffer/key_filter.h"
#include "kv/engine/storage/buffer/memtable.h"
#include "kv/engine/storage/buffer/record_cache.h"

namespace cairn::kv {

class ValueMover;

class WriteBuffer {
 public:
  using Table = std::shared_ptr<const Memtable>;
  /// Both tables as they were after one batch. What it sees stays while it lives.
  struct Frozen {
    Memtable::Sequence at = 0;
    Table filling;  // null: it was empty
    Table moving;   // null: none moved
  };

  /// It tells `cache` of the keys that move.
  explicit WriteBuffer(RecordCache& cache)
      : cache_(cache), filling_(std::make_shared<Memtable>(spare_)) {}

  // --- apply thread
  /// All of it is seen at once.
  void write(const RecordBatch& batch);
  /// Of the table that fills.
  [[nodiscard]] std::size_t bytes() const;
  /// The table that fills begins to move, and a new one fills. Only while none moves.
  void seal();

  // --- background
  [[nodiscard]] const Memtable& moving() const { return *moving_; }
  /// LevelDB has the records of the batches up to `at`, so next() leaves them out.
  void moved_upto(Memtable::Sequence at) { moved_upto_ = at; }
  /// Adds the next records of the table that moves, up to about `bytes_max`, and returns false if
  /// none were left from `begin` on. The highest key comes first: LevelDB's skip list then finds
  /// each place with one comparison a level, a third of what rising keys take. It leaves out the
  /// records that `values` takes.
  [[nodiscard]] bool next(Memtable::Position begin, std::size_t bytes_max, leveldb::WriteBatch& out,
                          ValueMover& values);
  /// LevelDB has them all.
  void moved();

  // --- any thread
  void free_spare_memory() { spare_->exchange(nullptr); }
  enum class Found { kUnknown, kAbsent, kPresent };
  /// As it is now, or was at `moment`.
  [[nodiscard]] Found get(std::string_view key, std::string* value, const Frozen* moment) const;
  /// `with`: called under the lock, so that what it freezes of LevelDB fits.
  template <class With>
  [[nodiscard]] Frozen freeze(With with) {
    const std::lock_guard lock(mutex_);
    with();
    readers_.insert(newest_);
    return {newest_, filling_->empty() ? nullptr : filling_, moving_};
  }
  void release(const Frozen& moment);
  /// Returns the memory that a table of a moment takes.
  [[nodiscard]] std::size_t bytes_of(const Memtable& table) const {
    const std::lock_guard lock(mutex_);
    return table.bytes();
  }

  /// Walks a table of a moment, which must outlive it. At the end it is not valid.
  class Cursor {
   public:
    Cursor(const WriteBuffer& buffer, const Memtable& table, Memtable::Sequence at)
        : mutex_(buffer.mutex_), table_(table), at_(at) {}
    void seek(std::string_view key);
    /// To the last key < `bound`; empty: to the last of all.
    void seek_below(std::string_view bound);
    void next();
    void prev();
    [[nodiscard]] bool valid() const { return value_ != nullptr; }
    [[nodiscard]] std::string_view key() const { return key_; }
    [[nodiscard]] const Memtable::Value& value() const { return *value_; }

   private:
    void forward();
    void backward();

    std::mutex& mutex_;
    const Memtable& table_;
    const Memtable::Sequence at_;
    Memtable::Position position_;
    std::string_view key_;
    const Memtable::Value* value_ = nullptr;
  };

 private:
  RecordCache& cache_;
  const std::shared_ptr<SpareBlock> spare_ = std::make_shared<SpareBlock>();
  mutable std::mutex mutex_;
  std::shared_ptr<Memtable> filling_;  // changed by the apply thread alone, under the lock
  std::shared_ptr<Memtable> moving_;
  /// A key enters its table's filter before it is seen, and leaves it only when LevelDB has it.
  std::array<KeyFilter, 2> filters_;
  std::size_t filling_filter_ = 0;  // changes with filling_
  Memtable::Sequence newest_ = 0;
  std::multiset<Memtable::Sequence> readers_;
  Memtable::Position next_;              // of what moves; background
  Memtable::Sequence moved_upto_ = 0;    // background
  std::vector<Memtable::Place> places_;  // of the batch that is written; apply thread
};

}  // namespace cairn::kv
