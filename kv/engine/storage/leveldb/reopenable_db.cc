#include "kv/engine/storage/leveldb/reopenable_db.h"

#include <leveldb/iterator.h>

#include <limits>
#include <new>
#include <utility>

#include "kv/engine/storage/leveldb/read_only_db.h"

namespace cairn::kv {

struct ReopenableDb::InstanceSnapshot final : LevelDbBase<leveldb::Snapshot> {
  explicit InstanceSnapshot(Instance of) : db(std::move(of)), snapshot(db->GetSnapshot()) {}
  ~InstanceSnapshot() override { db->ReleaseSnapshot(snapshot); }
  InstanceSnapshot(const InstanceSnapshot&) = delete;
  InstanceSnapshot& operator=(const InstanceSnapshot&) = delete;

  const Instance db;
  const leveldb::Snapshot* const snapshot;
};

ReopenableDb::ReopenableDb(LevelDbEnv& env, std::unique_ptr<leveldb::DB> db, Opener open_again)
    : env_(env), open_again_(std::move(open_again)), first_(db.release(), [&env](leveldb::DB* old) {
        delete old;
        env.keep_tables_below(0);
      }) {}

/// Reads `first_` without the lock, because no other function changes it.
void ReopenableDb::try_reopen() CAIRN_NO_LOCK_CHECK {
  if (reopened_) return;
  const std::uint64_t log_before = env_.newest_log();
  env_.keep_tables_below(std::numeric_limits<std::uint64_t>::max());
  leveldb::DB* opened = nullptr;
  try {
    (void)open_again_(&opened);
  } catch (const std::bad_alloc&) {
    opened = nullptr;
  }
  second_.reset(opened);
  // Without a new log, the failed open has changed no file: LevelDB first creates a log, whose
  // number is above those of all its tables.
  if (!second_ && env_.newest_log() == log_before) return env_.keep_tables_below(0);
  make_read_only(*first_);
  if (!second_) return;
  env_.keep_tables_below(env_.newest_log());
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

ReopenableDb::Instance ReopenableDb::instance_for(leveldb::ReadOptions& options) const {
  if (options.snapshot == nullptr) return current();
  const auto& held = *static_cast<const InstanceSnapshot*>(options.snapshot);
  options.snapshot = held.snapshot;
  return held.db;
}

leveldb::Status ReopenableDb::Put(const leveldb::WriteOptions& options, const leveldb::Slice& key,
                                  const leveldb::Slice& value) {
  return current()->Put(options, key, value);
}

leveldb::Status ReopenableDb::Delete(const leveldb::WriteOptions& options,
                                     const leveldb::Slice& key) {
  return current()->Delete(options, key);
}

leveldb::Status ReopenableDb::Write(const leveldb::WriteOptions& options,
                                    leveldb::WriteBatch* batch) {
  return current()->Write(options, batch);
}

leveldb::Status ReopenableDb::Get(const leveldb::ReadOptions& options, const leveldb::Slice& key,
                                  std::string* value) {
  leveldb::ReadOptions own = options;
  const Instance db = instance_for(own);
  return db->Get(own, key, value);
}

leveldb::Iterator* ReopenableDb::NewIterator(const leveldb::ReadOptions& options) {
  leveldb::ReadOptions own = options;
  const Instance db = instance_for(own);
  std::unique_ptr<leveldb::Iterator> iterator(db->NewIterator(own));
  // Without a snapshot, the iterator itself must keep its instance open.
  if (options.snapshot == nullptr)
    iterator->RegisterCleanup([](void* held, void*) { delete static_cast<Instance*>(held); },
                              new Instance(db), nullptr);
  return iterator.release();
}

const leveldb::Snapshot* ReopenableDb::GetSnapshot() {
  return new InstanceSnapshot(current());
}

void ReopenableDb::ReleaseSnapshot(const leveldb::Snapshot* snapshot) {
  delete static_cast<const InstanceSnapshot*>(snapshot);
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
