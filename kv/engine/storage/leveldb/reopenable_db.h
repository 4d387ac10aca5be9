// LevelDB as the database uses it: its writes pass the DeletionGuard, and it can be opened again
// with other options, once, while other threads use it. LevelDB fixes its compression when it is
// opened, but a node may compress only once its cluster has reached the feature level for it.
//
// The second instance is opened beside the first, which then becomes read-only and is closed.
// Readers need neither, so they do not wait for the reopening, and they go on if it fails.
#pragma once

#include <leveldb/db.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "kv/engine/storage/leveldb/deletion_guard.h"
#include "kv/engine/storage/leveldb/leveldb_base.h"
#include "kv/engine/storage/leveldb/leveldb_env.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class ReopenableDb final : public DbWrapper {
 public:
  /// Opens an instance on `env`, and attaches it to the guard.
  using Opener = std::function<leveldb::Status(leveldb::DB**)>;

  ReopenableDb(LevelDbEnv& env, DeletionGuard& guard, std::unique_ptr<leveldb::DB> db,
               Opener open_again);
  ~ReopenableDb() override { guard_.close(); }
  ReopenableDb(const ReopenableDb&) = delete;
  ReopenableDb& operator=(const ReopenableDb&) = delete;

  /// Opens the second instance, unless that has succeeded before. Call it where LevelDB's
  /// background work runs, while the memtable is empty and nobody writes. After a failure that has
  /// changed no file, the database works as before and the call may be repeated. After any other
  /// failure, writes fail and reads go on.
  void try_reopen();

  leveldb::Status Put(const leveldb::WriteOptions& options, const leveldb::Slice& key,
                      const leveldb::Slice& value) override;
  leveldb::Status Delete(const leveldb::WriteOptions& options, const leveldb::Slice& key) override;
  leveldb::Status Write(const leveldb::WriteOptions& options, leveldb::WriteBatch* batch) override;
  leveldb::Status Get(const leveldb::ReadOptions& options, const leveldb::Slice& key,
                      std::string* value) override;
  /// An iterator must end before the next try_reopen().
  leveldb::Iterator* NewIterator(const leveldb::ReadOptions& options) override;
  /// Only the guard gives out snapshots. Null stands for the newest state.
  const leveldb::Snapshot* GetSnapshot() override { return nullptr; }
  void ReleaseSnapshot(const leveldb::Snapshot* /*snapshot*/) override {}
  bool GetProperty(const leveldb::Slice& property, std::string* value) override;
  void GetApproximateSizes(const leveldb::Range* ranges, int count, std::uint64_t* sizes) override;
  void CompactRange(const leveldb::Slice* begin, const leveldb::Slice* end) override;

 private:
  /// An owning pointer for the first instance, non-owning for the second, which outlives its users.
  using Instance = std::shared_ptr<leveldb::DB>;

  [[nodiscard]] Instance current() const;

  LevelDbEnv& env_;
  DeletionGuard& guard_;
  const Opener open_again_;
  std::unique_ptr<leveldb::DB> second_;
  std::atomic<bool> reopened_{false};  // set after `second_`
  mutable port::Mutex mutex_;
  Instance first_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
