// A moment keeps the tables of the write buffer that it was taken of, so a program that kept many
// snapshots would keep as many buffers. A lasting moment gives them up when they are flushed:
// LevelDB gets their records in the order of these moments, and takes a snapshot at each.
#pragma once

#include <leveldb/db.h>

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "kv/storage/write_buffer.h"

namespace cairn::kv {

class Cursor;
struct FrozenDatabase;

/// A cursor that a page has left at the first key >= `from`.
struct ParkedCursor {
  std::shared_ptr<Cursor> cursor;
  std::string from;  // with the cursor's prefix
  bool fills_cache = false;
};

/// Any thread may use it.
class LastingMoment {
 public:
  using Frozen = std::shared_ptr<const FrozenDatabase>;

  explicit LastingMoment(Frozen frozen) : frozen_(std::move(frozen)) {}

  /// Each result shows the same keys. Keep it for one read only.
  [[nodiscard]] Frozen get() const;
  void replace(Frozen same_keys);
  /// Keeps one cursor for the next page. It holds write buffers and table files, so none is kept
  /// beyond replace().
  void park(ParkedCursor parked) const;
  [[nodiscard]] ParkedCursor take_parked() const;

 private:
  mutable std::mutex mutex_;
  Frozen frozen_;
  mutable ParkedCursor parked_;
  bool is_replaced_ = false;
};

class LastingMoments {
 public:
  /// Any thread. `freeze` takes a moment of the present.
  [[nodiscard]] std::shared_ptr<const LastingMoment> add(
      const std::function<LastingMoment::Frozen()>& freeze);
  /// Background, before the buffer's table moves to `db`: moves those of its records that lasting
  /// moments see, and bases these moments on `db` alone.
  [[nodiscard]] leveldb::Status move_ahead(WriteBuffer& buffer, leveldb::DB& db,
                                           ValueMover& values);
  /// Any thread. Ends the parked cursors, which would keep the tables that a compaction replaces.
  void drop_parked();

 private:
  /// Returns the moments that see nothing newer than `table`, oldest first.
  [[nodiscard]] std::vector<std::shared_ptr<LastingMoment>> take_within(const Memtable& table);

  std::mutex mutex_;
  std::vector<std::weak_ptr<LastingMoment>> in_memory_;  // oldest first
};

}  // namespace cairn::kv
