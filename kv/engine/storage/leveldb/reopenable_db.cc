#include "kv/engine/storage/leveldb/reopenable_db.h"

#include <leveldb/write_batch.h>

#include <new>
#include <utility>

#include "kv/engine/storage/leveldb/read_only_db.h"

namespace cairn::kv {

ReopenableDb::ReopenableDb(LevelDbEnv& env, DeletionGuard& guard, std::unique_ptr<leveldb::DB> db,
                           Opener open_again)
    : env_(env), guard_(guard), open_again_(std::move(open_again)), first_(std::move(db)) {}

/// Reads `first_` without the lock, because no other function changes it.
void ReopenableDb::try_reopen() CAIRN_NO_LOCK_CHECK {
  if (reopened_) return;
  const std::uint64_t log_before = env_.newest_log();
  leveldb::DB* opened = nullptr;
  try {
    (void)open_again_(&opened);
  } catch (const std::bad_alloc&) {
    opened = nullptr;
  }
  second_.reset(opened);
  // Without a new log, the failed open has changed no file: LevelDB first creates a log, whose
  // number is above those of all its tables.
  if (!second_ && env_.newest_log() == log_before) return;
  make_read_only(*first_);
  if (!second_) return;
  reopened_ = true;
  // Close the first instance in a posted task: closing waits for work queued on this thread.
  env_.post([old = first_]() mutable { old.reset(); });
  const std::lock_guard lock(mutex_);
  first_.reset();
}

ReopenableDb::Instance ReopenableDb::current() const {
  if (!reopened_) {
    const std::lock_guard lock(mutex_);
    if (first_) return first_;
  }
  return {Instance(), second_.get()};
}

leveldb::Status ReopenableDb::Put(const leveldb::WriteOptions& options, const leveldb::Slice& key,
                                  const leveldb::Slice& value) {
  leveldb::WriteBatch batch;
  batch.Put(key, value);
  return Write(options, &batch);
}

leveldb::Status ReopenableDb::Delete(const leveldb::WriteOptions& options,
                                     const leveldb::Slice& key) {
  leveldb::WriteBatch batch;
  batch.Delete(key);
  return Write(options, &batch);
}

leveldb::Status ReopenableDb::Write(const leveldb::WriteOptions& options,
                                    leveldb::WriteBatch* batch) {
  const Instance db = current();
  return batch != nullptr ? guard_.write(*db, *batch) : db->Write(options, nullptr);
}

leveldb::Status ReopenableDb::Get(const leveldb::ReadOptions& options, const leveldb::Slice& key,
                                  std::string* value) {
  return current()->Get(options, key, value);
}

leveldb::Iterator* ReopenableDb::NewIterator(const leveldb::ReadOptions& options) {
  return current()->NewIterator(options);
}

bool ReopenableDb::GetProperty(const leveldb::Slice& property, std::string* value) {
  return current()->GetProperty(property, value);
}

void ReopenableDb::GetApproximateSizes(const leveldb::Range* ranges, int count,
                                       std::uint64_t* sizes) {
  current()->GetApproximateSizes(ranges, count, sizes);
}

void ReopenableDb::CompactRange(const leveldb::Slice* begin, const leveldb::Slice* end) {
  current()->CompactRange(begin, end);
}

}  // namespace cairn::kv
