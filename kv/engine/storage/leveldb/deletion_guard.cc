#include "kv/engine/storage/leveldb/deletion_guard.h"

#include <leveldb/write_batch.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "kv/engine/storage/leveldb/leveldb_base.h"
#include "kv/engine/storage/leveldb/read_only_db.h"
#include "kv/engine/storage/leveldb/split_keys.h"

namespace cairn::kv {
namespace {

struct RecordCounter final : LevelDbBase<leveldb::WriteBatch::Handler> {
  void Put(const leveldb::Slice& /*key*/, const leveldb::Slice& /*value*/) override { ++records; }
  void Delete(const leveldb::Slice& /*key*/) override { ++records; }
  std::uint64_t records = 0;
};

}  // namespace

/// Ends with a snapshot's last reader. LevelDB's snapshot is released under the mutex, so that no
/// merge sees one that before_work() has missed.
struct DeletionGuard::SnapshotInUse {
  explicit SnapshotInUse(DeletionGuard& of) : guard(of) {}
  ~SnapshotInUse() {
    if (!snapshot) return;
    const std::lock_guard lock(guard.mutex_);
    guard.open_.erase(guard.open_.iterator_to(*snapshot));
    snapshot.reset();
    if (guard.open_.empty()) guard.hidden_.clear();
  }
  SnapshotInUse(const SnapshotInUse&) = delete;
  SnapshotInUse& operator=(const SnapshotInUse&) = delete;

  DeletionGuard& guard;
  std::shared_ptr<TableSnapshot> snapshot;
};

void DeletionGuard::attach(leveldb::DB& db, std::uint64_t sequence,
                           const std::shared_ptr<const TableSet>& tables) noexcept {
  std::shared_ptr<const TableSnapshot> of_earlier_instance;
  const std::lock_guard lock(mutex_);
  for (TableSnapshot& one : open_) {
    one.db_.ReleaseSnapshot(one.held_);
    one.own_tables_ = tables;
    one.is_detached_ = true;
    one.is_newest_ = false;
  }
  of_earlier_instance.swap(newest_);
  db_ = &db;
  last_sequence_ = sequence;
}

/// Stops compactions, and then releases the guard's snapshot `held_` before LevelDB closes.
void DeletionGuard::close() {
  forget_newest();
  std::unique_lock lock(mutex_);
  leveldb::DB* const db = std::exchange(db_, nullptr);
  const std::shared_ptr<TableSnapshot> held = std::move(held_);
  lock.unlock();
  if (held) make_read_only(*db);
}

void DeletionGuard::forget_newest() noexcept {
  std::shared_ptr<const TableSnapshot> newest;
  const std::lock_guard lock(mutex_);
  if (newest_) open_.back().is_newest_ = false;
  newest.swap(newest_);
}

/// The count rises first, so a snapshot's number is never below LevelDB's own for it. A higher one
/// is safe, because LevelDB keeps every version that is newer than its oldest snapshot.
leveldb::Status DeletionGuard::write(leveldb::DB& db, leveldb::WriteBatch& batch) {
  RecordCounter counter;
  if (auto status = batch.Iterate(&counter); !status.ok()) return status;
  if (counter.records != 0) {
    const std::lock_guard lock(mutex_);
    last_sequence_ += counter.records;
  }
  leveldb::Status status = db.Write(leveldb::WriteOptions(), &batch);
  if (counter.records != 0) forget_newest();
  return status;
}

std::shared_ptr<const TableSnapshot> DeletionGuard::snapshot() {
  const std::lock_guard lock(mutex_);
  if (newest_) return newest_;
  const auto use = std::make_shared<SnapshotInUse>(*this);
  use->snapshot = std::make_shared<TableSnapshot>(*db_, last_sequence_, ++last_id_);
  open_.push_back(*use->snapshot);
  newest_ = {use, use->snapshot.get()};
  return newest_;
}

std::uint64_t DeletionGuard::last_sequence() const {
  const std::lock_guard lock(mutex_);
  return last_sequence_;
}

bool DeletionGuard::hides(const TableSnapshot& snapshot, std::string_view key) const {
  if (!snapshot.hides_keys()) return false;
  const std::lock_guard lock(mutex_);
  const auto [begin, end] = hidden_.equal_range(key);
  return std::any_of(begin, end, [id = snapshot.id_](const auto& one) {
    return one.second.first <= id && id <= one.second.last;
  });
}

/// Holds the oldest open snapshot during a compaction. A later snapshot sees all that the
/// compaction reads, so it cannot cause a key's versions to be split across tables.
void DeletionGuard::before_work() noexcept {
  const std::lock_guard lock(mutex_);
  if (held_ && !held_->is_linked()) ++hindered_merges_;
  if (held_ || db_ == nullptr) return;
  const auto oldest = std::ranges::find_if(open_, [](auto& one) { return !one.is_detached_; });
  if (oldest != open_.end()) held_ = oldest->shared_from_this();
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
  if (auto status = write(db, batch); !status.ok()) return status;
  if (auto status = hide_where_absent(keys); !status.ok()) return status;
  lock.lock();
  is_repaired_ = true;
  return {};
}

leveldb::Status DeletionGuard::hide_where_absent(const std::set<std::string>& keys) {
  std::vector<std::shared_ptr<TableSnapshot>> snapshots;
  {
    const std::lock_guard lock(mutex_);
    if (open_.empty()) return {};
    std::erase_if(hidden_, [this](const auto& one) CAIRN_REQUIRES(mutex_) {
      return one.second.last < open_.front().id_;
    });
    for (TableSnapshot& one : open_)
      if (!one.is_detached_) snapshots.push_back(one.shared_from_this());
  }
  for (const std::string& key : keys) {
    std::vector<SnapshotRange> ranges;
    bool continues_range = false;
    for (const auto& one : snapshots) {
      leveldb::Status found = probe_key(one->db_, one->held_, key);
      if (!found.ok() && !found.IsNotFound()) return found;
      if (found.IsNotFound()) {
        if (!continues_range) ranges.push_back({one->id_, one->id_});
        ranges.back().last = one->id_;
        one->hides_keys_ = true;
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
