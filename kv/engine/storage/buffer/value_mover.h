// The part of a flush that concerns value files. It writes large values to a new file and pointers
// to them into LevelDB, counts dead values, and garbage-collects files that are mostly dead.
//
// A flush is LevelDB's only writer, so a pointer that it has looked up cannot change under it. A
// value is in its file before LevelDB has the pointer, and the file is synced before the table that
// holds the pointer is begun. The log covers everything until then.
#pragma once

#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kv/engine/storage/buffer/memtable.h"
#include "kv/engine/storage/common/types.h"
#include "kv/engine/storage/leveldb/leveldb_env.h"
#include "kv/engine/storage/values/dead_offsets.h"
#include "kv/engine/storage/values/table_survey.h"
#include "kv/engine/storage/values/value_files.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

/// Runs on the thread of LevelDB's background work. After a failure it must not be used again.
class ValueMover {
 public:
  using Failed = std::function<void(const leveldb::Status&)>;
  ValueMover(ValueFiles& files, LevelDbEnv& env, const EngineOptions& options, Failed failed);

  /// Lets flushes that hold this batch or later ones write value files. Any thread may call it.
  void allow_from(std::uint64_t batch) { allowed_from_ = std::min(allowed_from_.load(), batch); }
  /// Returns the next flush's placement rule. rule() and move_with_next_flush() are thread-safe.
  [[nodiscard]] PlacementRule rule() const;
  /// Makes the next flush move these values into or out of value files, if still misplaced.
  void move_with_next_flush(std::vector<MisplacedValue> values);

  /// Begins a flush that covers the write batches up to number `batches`.
  void begin(leveldb::DB& db, std::uint64_t batches);
  /// Takes the record and returns true if it concerns value files. Then write_taken() gives it to
  /// LevelDB, and the caller must not. Between two calls of write_taken(), keys must all rise or
  /// all fall.
  [[nodiscard]] bool take(const Memtable::Entry& entry, const Memtable::Value& value);
  [[nodiscard]] leveldb::Status write_taken();
  /// Ends a flush, and collects files in proportion to its `moved_bytes`, so that writers cannot
  /// make garbage faster than it is removed. A flush that somebody waits for passes 0, and leaves
  /// the collection to a later flush unless it is overdue.
  [[nodiscard]] leveldb::Status finish(std::size_t moved_bytes);
  [[nodiscard]] ValueFiles::Pin pin() const { return files_.pin(); }

 private:
  struct Taken {
    const Memtable::Entry* entry = nullptr;
    const Memtable::Value* value = nullptr;
  };

  [[nodiscard]] bool is_large(const Memtable::Value& value) const;
  [[nodiscard]] bool may_share_block(const Memtable::Value& value) const;
  [[nodiscard]] bool are_similar(std::span<const Taken> run) const;
  leveldb::Status write(const Memtable::Entry& entry, const Memtable::Value& value,
                        bool is_similar);
  leveldb::Status write_to_file(std::string_view key, std::string_view record);
  leveldb::Status move(const MisplacedValue& value);
  leveldb::Status move_misplaced();
  leveldb::Status release(const Memtable::Entry& entry);
  /// Appends `bytes` to the open file, and batches a pointer to them with the trailer of `record`.
  leveldb::Status append(std::string_view key, std::string_view bytes, std::string_view record);
  leveldb::Status collect(std::uint64_t number, std::uint64_t bytes);
  leveldb::Status commit();
  leveldb::Status commit_if_full();
  leveldb::Status close_file();
  leveldb::Status reported(leveldb::Status status) const;

  ValueFiles& files_;
  LevelDbEnv& env_;
  const PlacementRule rule_;
  const Failed failed_;
  std::atomic<std::uint64_t> allowed_from_{std::numeric_limits<std::uint64_t>::max()};
  port::Mutex mutex_;
  std::vector<MisplacedValue> misplaced_ CAIRN_GUARDED_BY(mutex_);

  DeadOffsets dead_;
  leveldb::DB* db_ = nullptr;
  StoredRecords records_;  // of `db_`
  bool separates_ = false, collects_ = false;
  std::vector<Taken> taken_;
  leveldb::WriteBatch batch_;
  std::unique_ptr<leveldb::WritableFile> file_;  // null while no file is open
  std::uint64_t file_number_ = 0, file_bytes_ = 0;
  std::string record_;
};

}  // namespace cairn::kv
