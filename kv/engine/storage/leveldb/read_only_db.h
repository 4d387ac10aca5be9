// Read-only LevelDB instances, which change no file.
#pragma once

#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include <memory>
#include <string>

#include "kv/engine/storage/leveldb/leveldb_env.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// Makes a LevelDB instance refuse writes, begin no merge and remove no file. It requests a log
/// sync, which always fails on a LevelDbEnv, and LevelDB treats that error as permanent.
inline void make_read_only(leveldb::DB& db) {
  leveldb::WriteOptions synced;
  synced.sync = true;
  leveldb::WriteBatch nothing;
  (void)db.Write(synced, &nothing);
}

/// Opens a directory that nobody else has open. It runs no compaction while it is read, so it shows
/// the tables exactly as they are on disk.
class ReadOnlyDb {
 public:
  ReadOnlyDb(wal::FileSystem& files, const std::string& directory)
      : env_(
            files, directory, nullptr, [] {}, [] { return 0.0; }) {
    env_.only_look();
    leveldb::Logger* silence = nullptr;
    status_ = env_.NewLogger({}, &silence);
    logger_.reset(silence);
    leveldb::Options options;
    options.paranoid_checks = true;
    options.env = &env_;
    options.info_log = silence;
    leveldb::DB* opened = nullptr;
    if (status_.ok()) status_ = leveldb::DB::Open(options, directory, &opened);
    db_.reset(opened);
  }
  /// Runs any scheduled merge, because LevelDB's destructor waits for it. The merge fails at once.
  ~ReadOnlyDb() { env_.drain(); }
  ReadOnlyDb(const ReadOnlyDb&) = delete;
  ReadOnlyDb& operator=(const ReadOnlyDb&) = delete;

  [[nodiscard]] const leveldb::Status& status() const { return status_; }
  /// Says whether something has failed for want of a file descriptor.
  [[nodiscard]] bool starved() const { return env_.health().starved(); }
  /// Requires status() to be OK.
  [[nodiscard]] leveldb::DB& operator*() const { return *db_; }

 private:
  LevelDbEnv env_;
  leveldb::Status status_;
  std::unique_ptr<leveldb::Logger> logger_;
  std::unique_ptr<leveldb::DB> db_;
};

}  // namespace cairn::kv
