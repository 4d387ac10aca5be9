// Moments that do not keep the write buffer in memory. A plain moment keeps the buffer's tables, so
// a program with many snapshots would keep as many buffers. A lasting moment gives the tables up at
// their flush: LevelDB gets the records in the order of these moments, and takes a snapshot at
// each.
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

/// A cursor that is kept between two pages. It stands at the first key >= `from`.
struct ParkedCursor {
  std::shared_ptr<Cursor> cursor;
  std::string from;  // includes the cursor's prefix
  bool fills_cache = false;
};

/// Any thread may use it.
class LastingMoment {
 public:
  using Frozen = std::shared_ptr<const FrozenDatabase>;

  explicit LastingMoment(Frozen frozen) : frozen_(std::move(frozen)) {}

  /// Returns a moment to use for one read only. Every result shows the same keys.
  [[nodiscard]] Frozen get() const;
  void replace(Frozen same_keys);
  /// Keeps one cursor for the next page. replace() drops the cursor, because it holds write buffers
  /// and table files.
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
  /// Adds the moment of the present that `freeze` takes. Any thread may call it.
  [[nodiscard]] std::shared_ptr<const LastingMoment> add(
      const std::function<LastingMoment::Frozen()>& freeze);
  /// Moves the records that lasting moments see to `db`, and bases these moments on `db` alone. The
  /// background calls it before the rest of the buffer's table moves.
  [[nodiscard]] leveldb::Status move_ahead(WriteBuffer& buffer, leveldb::DB& db,
                                           ValueMover& values);
  /// Ends the parked cursors, which would keep the tables that a compaction replaces. Any thread
  /// may call it.
  void drop_parked();

 private:
  /// Returns the moments that see nothing newer than `table`, oldest first.
  [[nodiscard]] std::vector<std::shared_ptr<LastingMoment>> take_within(const Memtable& table);

  std::mutex mutex_;
  std::vector<std::weak_ptr<LastingMoment>> in_memory_;  // oldest first
};

}  // namespace cairn::kv
