// What is applied and in no table yet: the memtable that fills, and the one before it while its
// records move to LevelDB's tables. Whoever reads looks here first.
//
// Written by the apply thread, moved by the engine's background, read by any thread. One lock
// covers both tables; nobody holds it for longer than a batch of values takes to copy.
#pragma once

#include <leveldb/write_batch.h>

#include <array>
#include <memory>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <string_view>
#include <vector>

#include "kv/engine/storage/buffer/key_filter.h"
#include "kv/engine/storage/buffer/memtable.h"
#include "kv/engine/storage/buffer/readers_lock.h"
#include "kv/engine/storage/buffer/record_cache.h"
#include "kv/engine/storage/tables/open_table.h"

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
  /// Readers find them all in the tables.
  void moved();

  // --- any thread
  void free_spare_memory() { spare_->exchange(nullptr); }
  /// As it is now, or was at `moment`.
  [[nodiscard]] Found get(std::string_view key, std::string* value, const Frozen* moment) const;
  /// `with`: called under the lock, so that what it freezes of LevelDB fits.
  template <class With>
  [[nodiscard]] Frozen freeze(With with) {
    const std::shared_lock lock(mutex_);
    with();
    add_reader();
    return {newest_, filling_->empty() ? nullptr : filling_, moving_};
  }
  void release(const Frozen& moment);
  /// Returns the memory that a table of a moment takes.
  [[nodiscard]] std::size_t bytes_of(const Memtable& table) const {
    const std::shared_lock lock(mutex_);
    return table.bytes();
  }

  /// Walks a table of a moment, which must outlive it. At the end it is not valid. It goes on in
  /// the direction in which it was sought.
  class Cursor {
   public:
    Cursor(const WriteBuffer& buffer, const Memtable& table, Memtable::Sequence at)
        : mutex_(buffer.mutex_), table_(table), at_(at) {}
    void seek(std::string_view key) { begin_at(key, true); }
    /// To the last key < `bound`; empty: to the last of all.
    void seek_below(std::string_view bound) { begin_at(bound, false); }
    void step() {
      if (++shown_ == count_) take_more();
    }
    [[nodiscard]] bool valid() const { return shown_ < count_; }
    [[nodiscard]] std::string_view key() const { return taken_[shown_].key; }
    [[nodiscard]] const Memtable::Value& value() const { return *taken_[shown_].value; }

   private:
    static constexpr std::size_t kTakenMax = 8;
    struct Taken {
      std::string_view key;
      const Memtable::Value* value = nullptr;
    };
    void begin_at(std::string_view key, bool up);
    void take_more();
    /// Takes the next few entries under one lock, so that their waits for memory overlap.
    void take(std::size_t wanted);

    ReadersLock& mutex_;
    const Memtable& table_;
    const Memtable::Sequence at_;
    Memtable::Position position_;  // the entry above the last one taken, or downwards that one
    bool is_up_ = true;
    std::size_t shown_ = 0, count_ = 0, wanted_ = 0;
    std::array<Taken, kTakenMax> taken_;
  };

 private:
  struct Readers {
    Memtable::Sequence at = 0;
    std::size_t count = 0;
  };
  void add_reader();
  [[nodiscard]] Memtable::Sequence newest_reader();

  RecordCache& cache_;
  const std::shared_ptr<SpareBlock> spare_ = std::make_shared<SpareBlock>();
  mutable ReadersLock mutex_;
  std::shared_ptr<Memtable> filling_;  // changed by the apply thread alone, under the lock
  std::shared_ptr<Memtable> moving_;
  /// A key enters its table's filter before it is seen, and leaves it only when the tables have it.
  std::array<KeyFilter, 2> filters_;
  std::size_t filling_filter_ = 0;  // changes with filling_
  Memtable::Sequence newest_ = 0;
  port::Mutex readers_mutex_;                                      // taken after `mutex_`
  std::vector<Readers> readers_ CAIRN_GUARDED_BY(readers_mutex_);  // oldest first
  Memtable::Position next_;                                        // of what moves; background
  Memtable::Sequence moved_upto_ = 0;                              // background
  std::vector<Memtable::Place> places_;  // of the batch that is written; apply thread
};

}  // namespace cairn::kv
