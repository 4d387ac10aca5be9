// A LevelDB that can be closed and opened again with other options, once, while other threads use
// it. LevelDB fixes its compression when it is opened, but a node may only begin to compress when
// its cluster reaches the feature level for that.
#pragma once

#include <leveldb/db.h>

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

namespace cairn::kv {

class ReopenableDb final : public leveldb::DB {
 public:
  using Opener = std::function<leveldb::Status(leveldb::DB**)>;

  ReopenableDb(std::unique_ptr<leveldb::DB> db, Opener open_again)
      : db_(std::move(db)), open_again_(std::move(open_again)) {}

  /// Does nothing if that was done before, if a snapshot, an iterator or a compaction is in use, or
  /// unless `is_idle` finds that LevelDB has no work scheduled. The memtable must be empty. Other
  /// calls wait meanwhile. If the database cannot be opened, all later calls fail with that error.
  void try_reopen(const std::function<bool()>& is_idle);

  leveldb::Status Put(const leveldb::WriteOptions& options, const leveldb::Slice& key,
                      const leveldb::Slice& value) override;
  leveldb::Status Delete(const leveldb::WriteOptions& options, const leveldb::Slice& key) override;
  leveldb::Status Write(const leveldb::WriteOptions& options, leveldb::WriteBatch* batch) override;
  leveldb::Status Get(const leveldb::ReadOptions& options, const leveldb::Slice& key,
                      std::string* value) override;
  leveldb::Iterator* NewIterator(const leveldb::ReadOptions& options) override;
  const leveldb::Snapshot* GetSnapshot() override;
  void ReleaseSnapshot(const leveldb::Snapshot* snapshot) override;
  bool GetProperty(const leveldb::Slice& property, std::string* value) override;
  void GetApproximateSizes(const leveldb::Range* ranges, int count, std::uint64_t* sizes) override;
  void CompactRange(const leveldb::Slice* begin, const leveldb::Slice* end) override;

 private:
  class Use;
  void end_use(std::size_t& users);

  // These two change only while nobody uses them.
  std::unique_ptr<leveldb::DB> db_;
  leveldb::Status failure_;
  const Opener open_again_;
  std::atomic<bool> reopened_{false};  // From then on uses are not counted.

  std::mutex mutex_;  // guards the fields below
  std::condition_variable changed_;
  bool reopening_ = false;
  std::size_t short_uses_ = 0;  // try_reopen() waits for these,
  std::size_t long_uses_ = 0;   // and gives up because of these.
};

}  // namespace cairn::kv
