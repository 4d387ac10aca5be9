// Gives out the snapshots of the tables, and keeps deleted keys deleted in them, although LevelDB
// 1.23 can lose a deletion (hazard L7).
//
// While a snapshot is open, a merge keeps a key's deletion and its older value, and may end a table
// between them. Such a key is *split*. A later merge can take the first table without the second
// and drop the deletion, which uncovers the value. Three rules prevent the harm:
//
// - LevelDB drops no deletion that is newer than its oldest snapshot. So the snapshot that was the
//   oldest when a key was split stays open until the repair of that key is on disk.
// - The next flush repairs a split key that is absent, by deleting it again. The new deletion comes
//   from above, so a merge that drops it takes both tables.
// - Snapshots from before the new deletion do not see it. The guard remembers in which of them the
//   key is absent, and hides the key from their reads.
//
// At startup there is no old snapshot to hold, so split_keys.h repairs before the first merge.
#pragma once

#include <leveldb/db.h>

#include <atomic>
#include <boost/intrusive/list.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "wal/port/mutex.h"

namespace cairn::kv {

struct TableSet;

/// While it is open, LevelDB keeps the versions that its sequence number sees. A reader takes the
/// present tables first, and only then asks hides_keys() and own_tables().
class TableSnapshot : public boost::intrusive::list_base_hook<>,
                      public std::enable_shared_from_this<TableSnapshot> {
 public:
  TableSnapshot(leveldb::DB& db, std::uint64_t sequence, std::uint64_t id)
      : db_(db), held_(db.GetSnapshot()), sequence_(sequence), id_(id) {}
  ~TableSnapshot() {
    if (!is_detached_) db_.ReleaseSnapshot(held_);
  }
  TableSnapshot(const TableSnapshot&) = delete;
  TableSnapshot& operator=(const TableSnapshot&) = delete;

  [[nodiscard]] std::uint64_t sequence() const { return sequence_; }
  /// Says whether DeletionGuard::snapshot() would still return this one. It takes no lock.
  [[nodiscard]] bool is_newest() const { return is_newest_; }
  /// Says whether the reader must ask DeletionGuard::hides() of each key that it finds.
  [[nodiscard]] bool hides_keys() const { return hides_keys_; }
  /// Returns the tables to read instead of the present ones, or null. A reopened LevelDB knows
  /// nothing of the earlier snapshots, so those keep the tables of that time.
  [[nodiscard]] std::shared_ptr<const TableSet> own_tables() const {
    return is_detached_ ? own_tables_ : nullptr;
  }

 private:
  friend class DeletionGuard;
  leveldb::DB& db_;
  const leveldb::Snapshot* const held_;
  const std::uint64_t sequence_, id_;
  std::shared_ptr<const TableSet> own_tables_;
  std::atomic<bool> is_newest_{true}, hides_keys_{false}, is_detached_{false};
};

/// The guard must outlive LevelDB's background work, and LevelDB must outlive the snapshots.
class DeletionGuard {
 public:
  /// Guards `db`, which has just been opened with these tables and has given out the sequence
  /// numbers up to `sequence`. There may be one earlier instance. That must run no further
  /// compaction, and needs_repair() must be false.
  void attach(leveldb::DB& db, std::uint64_t sequence,
              const std::shared_ptr<const TableSet>& tables) noexcept;
  /// Call it before the attached instance is closed.
  void close();
  /// All records must be written through here, by one thread at a time. LevelDB does not tell the
  /// sequence number of a snapshot, so the guard counts them.
  [[nodiscard]] leveldb::Status write(leveldb::DB& db, leveldb::WriteBatch& batch);

  // --- the thread of LevelDB's background work
  /// Call before_work() and after_work() around each of LevelDB's background tasks.
  void before_work() noexcept;
  void after_work() noexcept;
  /// Records that the running compaction will split each of these keys' versions across two tables.
  void note_split(std::set<std::string> keys);
  /// Writes the repairs to LevelDB's memtable, which must be flushed before the next merge.
  [[nodiscard]] leveldb::Status repair();
  /// Notes that the flush after repair() is on disk.
  void flushed() noexcept;

  // --- any thread
  /// Returns a snapshot of all that has been written. Calls between two writes share one.
  [[nodiscard]] std::shared_ptr<const TableSnapshot> snapshot();
  /// Says whether `key` must appear absent in `snapshot`.
  [[nodiscard]] bool hides(const TableSnapshot& snapshot, std::string_view key) const;
  [[nodiscard]] std::uint64_t last_sequence() const;
  [[nodiscard]] bool needs_repair() const;
  /// Counts the background tasks that kept garbage for a snapshot which only the guard still held.
  [[nodiscard]] std::uint64_t hindered_merges() const { return hindered_merges_; }

 private:
  struct SnapshotInUse;
  /// The snapshots with the ids from `first` to `last`.
  struct SnapshotRange {
    std::uint64_t first = 0, last = 0;
  };

  void forget_newest() noexcept;
  [[nodiscard]] leveldb::Status hide_where_absent(const std::set<std::string>& keys);

  mutable port::Mutex mutex_;  // taken before LevelDB's mutex, and never held during I/O
  leveldb::DB* db_ CAIRN_GUARDED_BY(mutex_) = nullptr;  // the instance that merges
  /// The snapshots that are in use, oldest first.
  boost::intrusive::list<TableSnapshot> open_ CAIRN_GUARDED_BY(mutex_);
  std::uint64_t last_id_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::uint64_t last_sequence_ CAIRN_GUARDED_BY(mutex_) = 0;
  /// Kept open during a merge, and while a key is split.
  std::shared_ptr<TableSnapshot> held_ CAIRN_GUARDED_BY(mutex_);
  std::set<std::string> split_ CAIRN_GUARDED_BY(mutex_);
  /// LevelDB's memtable has the repairs of `split_`.
  bool is_repaired_ CAIRN_GUARDED_BY(mutex_) = false;
  std::multimap<std::string, SnapshotRange, std::less<>> hidden_ CAIRN_GUARDED_BY(mutex_);
  std::atomic<std::uint64_t> hindered_merges_{0};
  /// It is shared until the next write. Its end takes the mutex.
  std::shared_ptr<const TableSnapshot> newest_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
