// Long-lived database snapshots that do not pin the write buffer. A plain Moment pins the buffer's
// memtables, so many snapshots would keep as many buffers in memory. A LastingMoment releases them
// at their flush, which writes the records to LevelDB in snapshot order and takes a TableSnapshot
// for each LastingMoment.
#pragma once

#include <leveldb/db.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/storage/buffer/write_buffer.h"
#include "kv/engine/storage/leveldb/deletion_guard.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class Cursor;
struct FrozenDatabase;

/// A cursor that is kept between two pages of a scan, positioned at the first key >= `from`.
struct ParkedCursor {
  std::shared_ptr<Cursor> cursor;
  std::string from;  // includes the cursor's prefix
  bool fills_cache = false;
};

/// A cursor that a reader holds between its calls. Another thread may destroy it meanwhile, so it
/// is used and destroyed only under the mutex.
struct HeldCursor {
  explicit HeldCursor(std::shared_ptr<Cursor> opened) : cursor(std::move(opened)) {}
  void destroy();
  /// Destroys the cursor, or leaves that to the reader if it is taking a step.
  void destroy_soon();

  std::atomic<bool> is_unwanted = false;
  port::Mutex mutex;
  std::shared_ptr<Cursor> cursor CAIRN_GUARDED_BY(mutex);
};

/// A database snapshot that a flush rebases from the write buffer onto LevelDB. It is thread-safe.
class LastingMoment {
 public:
  using Frozen = std::shared_ptr<const FrozenDatabase>;

  explicit LastingMoment(Frozen frozen) : frozen_(std::move(frozen)) {}
  /// Waits for readers that are taking a step, since the database may be closed next.
  ~LastingMoment();
  LastingMoment(const LastingMoment&) = delete;
  LastingMoment& operator=(const LastingMoment&) = delete;

  /// Returns the underlying snapshot, to be held for one read only. All results show the same data.
  [[nodiscard]] Frozen get() const;
  void replace(Frozen same_keys);
  [[nodiscard]] bool is_replaced() const;
  /// Keeps one cursor for the next page. replace() drops the cursor, because it holds write buffers
  /// and table files.
  void park(ParkedCursor parked) const;
  [[nodiscard]] ParkedCursor take_parked() const;
  /// Lets a reader keep `cursor` until drop_cursors(), which replace() calls, or the destructor.
  /// Returns null after replace(), since no later flush would make it release its table files.
  [[nodiscard]] std::shared_ptr<HeldCursor> hold(std::shared_ptr<Cursor> cursor) const;
  /// Destroys the parked cursor and the held ones. It waits for no reader, so that none can
  /// hold up a flush.
  void drop_cursors() const;

 private:
  mutable port::Mutex mutex_;
  Frozen frozen_ CAIRN_GUARDED_BY(mutex_);
  mutable ParkedCursor parked_ CAIRN_GUARDED_BY(mutex_);
  mutable std::vector<std::shared_ptr<HeldCursor>> held_ CAIRN_GUARDED_BY(mutex_);
  bool is_replaced_ CAIRN_GUARDED_BY(mutex_) = false;
};

class LastingMoments {
 public:
  /// Registers the snapshot of the current state that `freeze` returns. Any thread may call it.
  [[nodiscard]] std::shared_ptr<const LastingMoment> add(
      const std::function<LastingMoment::Frozen()>& freeze);
  /// Writes the records that the registered snapshots see to `db`. The flush calls it in the
  /// background, before it writes the rest of the memtable.
  [[nodiscard]] leveldb::Status move_ahead(WriteBuffer& buffer, leveldb::DB& db,
                                           DeletionGuard& guard, ValueMover& values);
  /// Rebases those snapshots onto the tables, once the flush has stored the records there.
  void rebase_moved();
  /// Call it before LevelDB is closed, since a flush may have ended between those two functions.
  void close() { moved_.clear(); }
  /// Destroys the cursors that readers keep between calls, which would pin the tables that a
  /// compaction replaces. Any thread may call it.
  void drop_cursors();

 private:
  /// Removes and returns the snapshots that see nothing newer than `table`, oldest first.
  [[nodiscard]] std::vector<std::shared_ptr<LastingMoment>> take_within(const Memtable& table);

  /// The snapshots of the running flush, each with its replacement.
  std::vector<std::pair<std::weak_ptr<LastingMoment>, LastingMoment::Frozen>> moved_;
  port::Mutex mutex_;
  std::vector<std::weak_ptr<LastingMoment>> in_memory_ CAIRN_GUARDED_BY(mutex_);  // oldest first
};

}  // namespace cairn::kv
