#include "kv/engine/storage/leveldb/deletion_guard.h"

#include <leveldb/iterator.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "kv/engine/storage/leveldb/leveldb_slice.h"
#include "kv/engine/storage/leveldb/read_only_db.h"
#include "kv/engine/storage/leveldb/split_keys.h"

namespace cairn::kv {

/// Skips the keys that are hidden from its snapshot.
class DeletionGuard::GuardedIterator final : public LevelDbBase<leveldb::Iterator> {
 public:
  GuardedIterator(const DeletionGuard& guard, const GuardedSnapshot& snapshot,
                  std::unique_ptr<leveldb::Iterator> all)
      : guard_(guard), snapshot_(snapshot), all_(std::move(all)) {}

  void SeekToFirst() override {
    all_->SeekToFirst();
    while (is_hidden()) all_->Next();
  }
  void SeekToLast() override {
    all_->SeekToLast();
    while (is_hidden()) all_->Prev();
  }
  void Seek(const leveldb::Slice& key) override {
    all_->Seek(key);
    while (is_hidden()) all_->Next();
  }
  void Next() override {
    all_->Next();
    while (is_hidden()) all_->Next();
  }
  void Prev() override {
    all_->Prev();
    while (is_hidden()) all_->Prev();
  }
  [[nodiscard]] bool Valid() const override { return all_->Valid(); }
  [[nodiscard]] leveldb::Slice key() const override { return all_->key(); }
  [[nodiscard]] leveldb::Slice value() const override { return all_->value(); }
  [[nodiscard]] leveldb::Status status() const override { return all_->status(); }

 private:
  [[nodiscard]] bool is_hidden() const {
    return all_->Valid() && guard_.hides(snapshot_, view_of(all_->key()));
  }

  const DeletionGuard& guard_;
  const GuardedSnapshot& snapshot_;
  const std::unique_ptr<leveldb::Iterator> all_;
};

/// Wraps LevelDB so that the guard tracks its snapshots. An iterator must not outlive its snapshot.
class DeletionGuard::GuardedDb final : public DbWrapper {
 public:
  GuardedDb(DeletionGuard& guard, std::unique_ptr<leveldb::DB> db)
      : guard_(guard), db_(std::move(db)) {}
  ~GuardedDb() override { guard_.close(*db_); }
  GuardedDb(const GuardedDb&) = delete;
  GuardedDb& operator=(const GuardedDb&) = delete;

  const leveldb::Snapshot* GetSnapshot() override { return guard_.open_snapshot(*db_); }
  void ReleaseSnapshot(const leveldb::Snapshot* snapshot) override {
    guard_.release(*static_cast<const GuardedSnapshot*>(snapshot));
  }

  leveldb::Status Get(const leveldb::ReadOptions& options, const leveldb::Slice& key,
                      std::string* value) override {
    leveldb::ReadOptions own = options;
    const GuardedSnapshot* const snapshot = unwrap(own);
    leveldb::Status status = db_->Get(own, key, value);
    if (status.ok() && snapshot != nullptr && guard_.hides(*snapshot, view_of(key)))
      return leveldb::Status::NotFound({});
    return status;
  }

  /// Filters only if the snapshot hides keys now: an iterator pins its tables against later merges.
  leveldb::Iterator* NewIterator(const leveldb::ReadOptions& options) override {
    leveldb::ReadOptions own = options;
    const GuardedSnapshot* const snapshot = unwrap(own);
    std::unique_ptr<leveldb::Iterator> all(db_->NewIterator(own));
    if (snapshot == nullptr || !snapshot->hides_keys) return all.release();
    return new GuardedIterator(guard_, *snapshot, std::move(all));
  }

  leveldb::Status Put(const leveldb::WriteOptions& options, const leveldb::Slice& key,
                      const leveldb::Slice& value) override {
    return db_->Put(options, key, value);
  }
  leveldb::Status Delete(const leveldb::WriteOptions& options, const leveldb::Slice& key) override {
    return db_->Delete(options, key);
  }
  leveldb::Status Write(const leveldb::WriteOptions& options, leveldb::WriteBatch* batch) override {
    return db_->Write(options, batch);
  }
  bool GetProperty(const leveldb::Slice& property, std::string* value) override {
    return db_->GetProperty(property, value);
  }
  void GetApproximateSizes(const leveldb::Range* ranges, int count, std::uint64_t* sizes) override {
    db_->GetApproximateSizes(ranges, count, sizes);
  }
  void CompactRange(const leveldb::Slice* begin, const leveldb::Slice* end) override {
    db_->CompactRange(begin, end);
  }

 private:
  /// Replaces the GuardedSnapshot in `options` by LevelDB's own snapshot, and returns the former.
  static const GuardedSnapshot* unwrap(leveldb::ReadOptions& options) {
    const auto* snapshot = static_cast<const GuardedSnapshot*>(options.snapshot);
    if (snapshot != nullptr) options.snapshot = snapshot->snapshot;
    return snapshot;
  }

  DeletionGuard& guard_;
  const std::unique_ptr<leveldb::DB> db_;
};

std::unique_ptr<leveldb::DB> DeletionGuard::protect(std::unique_ptr<leveldb::DB> db) {
  leveldb::DB* const merging = db.get();
  auto guarded = std::make_unique<GuardedDb>(*this, std::move(db));
  const std::lock_guard lock(mutex_);
  db_ = merging;
  return guarded;
}

/// Stops compactions, and then releases the guard's snapshot `held_` before LevelDB closes.
void DeletionGuard::close(leveldb::DB& db) {
  std::unique_lock lock(mutex_);
  if (db_ != &db) return;
  db_ = nullptr;
  const std::shared_ptr<GuardedSnapshot> held = std::move(held_);
  lock.unlock();
  if (held) make_read_only(db);
}

const leveldb::Snapshot* DeletionGuard::open_snapshot(leveldb::DB& db) {
  const std::lock_guard lock(mutex_);
  const auto snapshot = std::make_shared<GuardedSnapshot>(db);
  snapshot->id = ++last_id_;
  snapshot->self = snapshot;
  open_.push_back(*snapshot);
  return snapshot.get();
}

void DeletionGuard::release(const GuardedSnapshot& snapshot) {
  const std::lock_guard lock(mutex_);
  const std::shared_ptr<GuardedSnapshot> self = snapshot.self;
  open_.erase(open_.iterator_to(*self));
  self->self.reset();
  if (open_.empty()) hidden_.clear();
}

bool DeletionGuard::hides(const GuardedSnapshot& snapshot, std::string_view key) const {
  if (!snapshot.hides_keys) return false;
  const std::lock_guard lock(mutex_);
  const auto [begin, end] = hidden_.equal_range(key);
  return std::any_of(begin, end, [&snapshot](const auto& one) {
    const SnapshotRange& range = one.second;
    return range.db == &snapshot.db && range.first <= snapshot.id && snapshot.id <= range.last;
  });
}

/// Holds the oldest open snapshot during a compaction. A later snapshot sees all that the
/// compaction reads, so it cannot cause a key's versions to be split across tables.
void DeletionGuard::before_work() noexcept {
  const std::lock_guard lock(mutex_);
  if (held_ && !held_->self) ++hindered_merges_;
  if (held_) return;
  const auto oldest = std::ranges::find(open_, db_, [](const auto& one) { return &one.db; });
  if (oldest != open_.end()) held_ = oldest->self;
}

void DeletionGuard::after_work() noexcept {
  const std::lock_guard lock(mutex_);
  if (split_.empty()) held_.reset();
}

void DeletionGuard::note_split(std::set<std::string> keys) {
  const std::lock_guard lock(mutex_);
  split_.merge(keys);
  is_repaired_ = false;
}

bool DeletionGuard::needs_repair() const {
  const std::lock_guard lock(mutex_);
  return !split_.empty();
}

/// Writes the deletions first, so each snapshot either sees them or is checked for keys to hide.
leveldb::Status DeletionGuard::repair() {
  std::unique_lock lock(mutex_);
  const std::set<std::string> keys = split_;
  leveldb::DB& db = *db_;
  lock.unlock();
  leveldb::WriteBatch batch;
  for (const std::string& key : keys) {
    leveldb::Status found = probe_key(db, nullptr, key);
    if (!found.ok() && !found.IsNotFound()) return found;
    if (found.IsNotFound()) batch.Delete(key);
  }
  if (auto status = db.Write(leveldb::WriteOptions(), &batch); !status.ok()) return status;
  if (auto status = hide_where_absent(keys); !status.ok()) return status;
  lock.lock();
  is_repaired_ = true;
  return {};
}

leveldb::Status DeletionGuard::hide_where_absent(const std::set<std::string>& keys) {
  std::vector<std::shared_ptr<GuardedSnapshot>> snapshots;
  {
    const std::lock_guard lock(mutex_);
    if (open_.empty()) return {};
    std::erase_if(hidden_, [this](const auto& one) CAIRN_REQUIRES(mutex_) {
      return one.second.last < open_.front().id;
    });
    for (const GuardedSnapshot& one : open_)
      if (&one.db == db_) snapshots.push_back(one.self);
  }
  for (const std::string& key : keys) {
    std::vector<SnapshotRange> ranges;
    bool continues_range = false;
    for (const auto& one : snapshots) {
      leveldb::Status found = probe_key(one->db, one->snapshot, key);
      if (!found.ok() && !found.IsNotFound()) return found;
      if (found.IsNotFound()) {
        if (!continues_range) ranges.push_back({&one->db, one->id, one->id});
        ranges.back().last = one->id;
        one->hides_keys = true;
      }
      continues_range = found.IsNotFound();
    }
    const std::lock_guard lock(mutex_);
    for (const SnapshotRange& range : ranges) hidden_.emplace(key, range);
  }
  return {};
}

void DeletionGuard::flushed() noexcept {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(is_repaired_, false)) return;
  split_.clear();
  held_.reset();
}

}  // namespace cairn::kv
