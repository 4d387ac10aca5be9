// Keeps deleted keys deleted, although LevelDB 1.23 can lose a deletion (hazard L7).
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

#include "kv/engine/storage/leveldb/leveldb_base.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

/// The guard must outlive the databases that protect() returns, and their background work.
class DeletionGuard {
 public:
  /// Wraps `db`; all access must go through the wrapper. A previously wrapped instance must run no
  /// further compaction, and needs_repair() must be false.
  [[nodiscard]] std::unique_ptr<leveldb::DB> protect(std::unique_ptr<leveldb::DB> db);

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
  [[nodiscard]] bool needs_repair() const;
  /// Counts the background tasks that kept garbage for a snapshot which only the guard still held.
  [[nodiscard]] std::uint64_t hindered_merges() const { return hindered_merges_; }

 private:
  class GuardedDb;
  class GuardedIterator;

  struct GuardedSnapshot final : LevelDbBase<leveldb::Snapshot>,
                                 boost::intrusive::list_base_hook<> {
    explicit GuardedSnapshot(leveldb::DB& of) : db(of), snapshot(of.GetSnapshot()) {}
    ~GuardedSnapshot() override { db.ReleaseSnapshot(snapshot); }
    GuardedSnapshot(const GuardedSnapshot&) = delete;
    GuardedSnapshot& operator=(const GuardedSnapshot&) = delete;

    leveldb::DB& db;
    const leveldb::Snapshot* const snapshot;
    std::uint64_t id = 0;
    std::shared_ptr<GuardedSnapshot> self;  // null once its user has released it
    std::atomic<bool> hides_keys{false};
  };

  /// The snapshots of `db` with the ids from `first` to `last`.
  struct SnapshotRange {
    const leveldb::DB* db = nullptr;
    std::uint64_t first = 0, last = 0;
  };

  [[nodiscard]] const leveldb::Snapshot* open_snapshot(leveldb::DB& db);
  void release(const GuardedSnapshot& snapshot);
  /// Says whether `key` must appear absent in `snapshot`. Call it after reading the key, because
  /// the repair and the next merge may both happen during the read.
  [[nodiscard]] bool hides(const GuardedSnapshot& snapshot, std::string_view key) const;
  [[nodiscard]] leveldb::Status hide_where_absent(const std::set<std::string>& keys);
  void close(leveldb::DB& db);

  mutable port::Mutex mutex_;  // taken before LevelDB's mutex, and never held during I/O
  leveldb::DB* db_ CAIRN_GUARDED_BY(mutex_) = nullptr;  // the instance that merges
  boost::intrusive::list<GuardedSnapshot> open_ CAIRN_GUARDED_BY(mutex_);  // oldest first
  std::uint64_t last_id_ CAIRN_GUARDED_BY(mutex_) = 0;
  /// Kept open during a merge, and while a key is split.
  std::shared_ptr<GuardedSnapshot> held_ CAIRN_GUARDED_BY(mutex_);
  std::set<std::string> split_ CAIRN_GUARDED_BY(mutex_);
  /// LevelDB's memtable has the repairs of `split_`.
  bool is_repaired_ CAIRN_GUARDED_BY(mutex_) = false;
  std::multimap<std::string, SnapshotRange, std::less<>> hidden_ CAIRN_GUARDED_BY(mutex_);
  std::atomic<std::uint64_t> hindered_merges_{0};
};

}  // namespace cairn::kv
