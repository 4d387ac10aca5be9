#include "kv/engine/storage/lasting_moments.h"

#include <leveldb/write_batch.h>

#include <algorithm>
#include <cstddef>
#include <span>
#include <string_view>
#include <utility>

#include "kv/command/types/invariant.h"
#include "kv/engine/storage/database.h"
#include "kv/engine/storage/leveldb/leveldb_slice.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kVersionBytesAtOnce = 256u << 10;

struct KeyVersion {
  const Memtable::Entry* entry = nullptr;
  const Memtable::Value* value = nullptr;
};

/// Groups the versions in `table` by the first snapshot that sees them. `moments` holds the
/// snapshots' sequence numbers in ascending order.
std::vector<std::vector<KeyVersion>> versions_by_moment(
    const Memtable& table, const std::vector<Memtable::Sequence>& moments) {
  std::vector<std::vector<KeyVersion>> versions(moments.size());
  for (const Memtable::Entry& entry : table) {
    std::size_t taken = moments.size();  // the first snapshot that sees a newer version
    for (const Memtable::Value* value = entry.newest; value != nullptr; value = value->older) {
      const auto first = static_cast<std::size_t>(
          std::ranges::lower_bound(moments, value->sequence) - moments.begin());
      if (first < std::exchange(taken, first)) versions[first].push_back({&entry, value});
    }
  }
  return versions;
}

leveldb::Status write_versions(std::span<const KeyVersion> versions, leveldb::DB& db,
                               ValueMover& values) {
  leveldb::WriteBatch batch;
  for (const auto& [entry, value] : versions) {
    if (values.take(*entry, *value)) continue;
    const std::string_view key = entry->key();
    value->removed ? batch.Delete(slice(key)) : batch.Put(slice(key), slice(value->bytes()));
    if (batch.ApproximateSize() < kVersionBytesAtOnce) continue;
    if (auto status = db.Write(leveldb::WriteOptions(), &batch); !status.ok()) return status;
    batch.Clear();
  }
  if (auto status = values.write_taken(); !status.ok()) return status;
  return db.Write(leveldb::WriteOptions(), &batch);
}

/// Returns a snapshot equal to `before` that reads only tables. It drops the cached empty ranges,
/// which are not valid for the newer tables, and keeps DeadRanges::era, so that compactions still
/// wait for the snapshot.
Moment in_tables_alone(const FrozenDatabase& before, DeletionGuard& guard, ValueFiles::Pin values) {
  auto frozen = std::make_shared<FrozenDatabase>();
  frozen->buffer.at = before.buffer.at;
  frozen->dead = std::make_shared<const DeadRanges>(DeadRanges{.era = before.dead->era});
  frozen->reports = false;
  frozen->values = std::move(values);
  frozen->snapshot = guard.snapshot();
  return frozen;
}

}  // namespace

void HeldCursor::destroy() {
  const std::lock_guard lock(mutex);
  cursor.reset();
}

void HeldCursor::destroy_soon() {
  is_unwanted = true;
  const std::unique_lock lock(mutex, std::try_to_lock);
  if (lock.owns_lock()) cursor.reset();
}

LastingMoment::~LastingMoment() {
  for (const auto& held : held_) held->destroy();
}

Moment LastingMoment::get() const {
  const std::lock_guard lock(mutex_);
  return frozen_;
}

void LastingMoment::replace(Moment same_keys) {
  {
    const std::lock_guard lock(mutex_);
    frozen_.swap(same_keys);
    is_replaced_ = true;
  }
  drop_cursors();
}

bool LastingMoment::is_replaced() const {
  const std::lock_guard lock(mutex_);
  return is_replaced_;
}

std::shared_ptr<HeldCursor> LastingMoment::hold(std::shared_ptr<Cursor> cursor) const {
  const std::lock_guard lock(mutex_);
  if (is_replaced_) return nullptr;
  std::erase_if(held_, [](const auto& held) { return held.use_count() == 1; });
  return held_.emplace_back(std::make_shared<HeldCursor>(std::move(cursor)));
}

void LastingMoment::drop_cursors() const {
  std::unique_lock lock(mutex_);
  const ParkedCursor parked = std::exchange(parked_, {});
  const std::vector<std::shared_ptr<HeldCursor>> all = held_;
  lock.unlock();
  for (const auto& held : all) held->destroy_soon();
}

void LastingMoment::park(ParkedCursor parked) const {
  const std::lock_guard lock(mutex_);
  if (!is_replaced_) std::swap(parked_, parked);
}

ParkedCursor LastingMoment::take_parked() const {
  const std::lock_guard lock(mutex_);
  return std::exchange(parked_, {});
}

/// Calls `freeze` under the lock, so a flush finds all snapshots taken before it sealed a memtable.
std::shared_ptr<const LastingMoment> LastingMoments::add(const std::function<Moment()>& freeze) {
  const std::lock_guard lock(mutex_);
  auto moment = std::make_shared<LastingMoment>(freeze());
  if (in_memory_.size() == in_memory_.capacity())
    std::erase_if(in_memory_, [](const auto& one) { return one.expired(); });
  in_memory_.push_back(moment);
  return moment;
}

void LastingMoments::drop_cursors() {
  std::unique_lock lock(mutex_);
  const std::vector<std::weak_ptr<LastingMoment>> all = in_memory_;
  lock.unlock();
  for (const auto& weak : all)
    if (const auto moment = weak.lock()) moment->drop_cursors();
}

std::vector<std::shared_ptr<LastingMoment>> LastingMoments::take_within(const Memtable& table) {
  std::vector<std::shared_ptr<LastingMoment>> within;
  const std::lock_guard lock(mutex_);
  auto next = in_memory_.begin();
  for (; next != in_memory_.end(); ++next) {
    std::shared_ptr<LastingMoment> moment = next->lock();
    if (!moment) continue;
    const WriteBuffer::Table newest = moment->get()->buffer.filling;
    if (newest && newest.get() != &table) break;
    within.push_back(std::move(moment));
  }
  in_memory_.erase(in_memory_.begin(), next);
  return within;
}

/// Other readers do not see LevelDB's intermediate states, because the buffer overrides these keys.
leveldb::Status LastingMoments::move_ahead(WriteBuffer& buffer, leveldb::DB& db,
                                           DeletionGuard& guard, ValueMover& values) {
  const auto moments = take_within(buffer.moving());
  if (moments.empty()) return {};
  std::vector<Memtable::Sequence> sequences;
  sequences.reserve(moments.size());
  for (const auto& moment : moments) sequences.push_back(moment->get()->buffer.at);
  CAIRN_INVARIANT(std::ranges::is_sorted(sequences), "snapshots move to LevelDB oldest first");
  const auto versions = versions_by_moment(buffer.moving(), sequences);
  for (std::size_t i = 0; i < moments.size(); ++i) {
    if (auto status = write_versions(versions[i], db, values); !status.ok()) return status;
    moved_.emplace_back(moments[i], in_tables_alone(*moments[i]->get(), guard, values.pin()));
  }
  buffer.moved_upto(sequences.back());
  return {};
}

void LastingMoments::rebase_moved() {
  for (auto& [weak, same_keys] : std::exchange(moved_, {}))
    if (const auto moment = weak.lock()) moment->replace(std::move(same_keys));
}

}  // namespace cairn::kv
