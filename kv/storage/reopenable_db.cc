#include "kv/storage/reopenable_db.h"

#include <leveldb/iterator.h>

#include <algorithm>
#include <new>
#include <utility>

namespace cairn::kv {

/// Keeps the database from being reopened while it lives.
class ReopenableDb::Use {
 public:
  Use(ReopenableDb& owner, std::size_t& users) : owner_(owner) {
    if (owner.reopened_) return;
    std::unique_lock lock(owner.mutex_);
    owner.changed_.wait(lock, [&owner] { return !owner.reopening_; });
    if (owner.reopened_) return;
    users_ = &users;
    ++users;
  }
  ~Use() {
    if (users_ != nullptr) owner_.end_use(*users_);
  }
  Use(const Use&) = delete;
  Use& operator=(const Use&) = delete;

  /// Leaves the end of the use to the caller. Returns false if it was not counted.
  bool keep() { return std::exchange(users_, nullptr) != nullptr; }

 private:
  ReopenableDb& owner_;
  std::size_t* users_ = nullptr;
};

void ReopenableDb::end_use(std::size_t& users) {
  const std::lock_guard lock(mutex_);
  if (--users == 0 && reopening_) changed_.notify_all();
}

void ReopenableDb::try_reopen(const std::function<bool()>& is_idle) {
  if (reopened_) return;
  std::unique_lock lock(mutex_);
  if (reopening_ || long_uses_ != 0) return;
  reopening_ = true;
  changed_.wait(lock, [this] { return short_uses_ == 0; });
  // Closing waits for scheduled work, which would run on this very thread.
  if (is_idle()) {
    db_.reset();
    leveldb::DB* opened = nullptr;
    try {
      failure_ = open_again_(&opened);
    } catch (const std::bad_alloc&) {
      failure_ = leveldb::Status::IOError("out of memory");
    }
    db_.reset(opened);
    reopened_ = true;
  }
  reopening_ = false;
  changed_.notify_all();
}

leveldb::Status ReopenableDb::Put(const leveldb::WriteOptions& options, const leveldb::Slice& key,
                                  const leveldb::Slice& value) {
  const Use use(*this, long_uses_);
  return db_ ? db_->Put(options, key, value) : failure_;
}

leveldb::Status ReopenableDb::Delete(const leveldb::WriteOptions& options,
                                     const leveldb::Slice& key) {
  const Use use(*this, long_uses_);
  return db_ ? db_->Delete(options, key) : failure_;
}

leveldb::Status ReopenableDb::Write(const leveldb::WriteOptions& options,
                                    leveldb::WriteBatch* batch) {
  const Use use(*this, long_uses_);
  return db_ ? db_->Write(options, batch) : failure_;
}

leveldb::Status ReopenableDb::Get(const leveldb::ReadOptions& options, const leveldb::Slice& key,
                                  std::string* value) {
  const Use use(*this, short_uses_);
  return db_ ? db_->Get(options, key, value) : failure_;
}

leveldb::Iterator* ReopenableDb::NewIterator(const leveldb::ReadOptions& options) {
  Use use(*this, long_uses_);
  if (!db_) return leveldb::NewErrorIterator(failure_);
  leveldb::Iterator* const iterator = db_->NewIterator(options);
  if (use.keep()) {
    const auto end = [](void* self, void* /*unused*/) {
      auto* const owner = static_cast<ReopenableDb*>(self);
      owner->end_use(owner->long_uses_);
    };
    iterator->RegisterCleanup(end, this, nullptr);
  }
  return iterator;
}

const leveldb::Snapshot* ReopenableDb::GetSnapshot() {
  Use use(*this, long_uses_);
  if (!db_) return nullptr;
  const leveldb::Snapshot* const snapshot = db_->GetSnapshot();
  use.keep();
  return snapshot;
}

// A snapshot that was counted has kept the database from being reopened.
void ReopenableDb::ReleaseSnapshot(const leveldb::Snapshot* snapshot) {
  if (snapshot == nullptr) return;
  db_->ReleaseSnapshot(snapshot);
  if (!reopened_) end_use(long_uses_);
}

bool ReopenableDb::GetProperty(const leveldb::Slice& property, std::string* value) {
  const Use use(*this, short_uses_);
  return db_ && db_->GetProperty(property, value);
}

void ReopenableDb::GetApproximateSizes(const leveldb::Range* ranges, int count,
                                       std::uint64_t* sizes) {
  const Use use(*this, short_uses_);
  if (db_)
    db_->GetApproximateSizes(ranges, count, sizes);
  else
    std::fill_n(sizes, count, 0);
}

void ReopenableDb::CompactRange(const leveldb::Slice* begin, const leveldb::Slice* end) {
  const Use use(*this, long_uses_);
  if (db_) db_->CompactRange(begin, end);
}

}  // namespace cairn::kv
