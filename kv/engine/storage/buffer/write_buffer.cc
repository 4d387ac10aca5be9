#include "kv/engine/storage/buffer/write_buffer.h"

#include <algorithm>
#include <span>
#include <utility>

#include "kv/command/types/invariant.h"
#include "kv/engine/storage/buffer/value_mover.h"
#include "kv/engine/storage/common/prefetch.h"
#include "kv/engine/storage/leveldb/leveldb_slice.h"

namespace cairn::kv {
// --- writing
// --------------------------------------------------------------------------------------

void WriteBuffer::write(const RecordBatch& batch) {
  places_.clear();
  for (std::size_t i = 0; i < batch.size(); ++i) {
    const RecordBatch::Change change = batch[i];
    places_.push_back({change.key, Memtable::hash_of(change.key), change.bytes.size()});
  }
  // Finding the places of new keys takes longest. It needs no lock, because no other thread changes
  // the table. An entry is not seen before it has a value.
  for (std::span rest(places_); !rest.empty();) {
    const std::span some = rest.first(std::min(rest.size(), Memtable::kLocatedAtOnce));
    rest = rest.subspan(some.size());
    filling_->locate(some);
    if (std::ranges::all_of(some, [](const auto& place) { return place.entry != nullptr; }))
      continue;
    for (const Memtable::Place& place : some)
      if (place.entry == nullptr) filters_[filling_filter_].add(place.hash);
    const std::lock_guard lock(mutex_);
    for (Memtable::Place& place : some)
      if (place.entry == nullptr) place.entry = &filling_->make_entry(place);
  }
  const std::lock_guard lock(mutex_);
  const Memtable::Sequence read_upto = newest_reader();
  ++newest_;
  for (std::size_t i = 0; i < batch.size(); ++i) {
    CAIRN_INVARIANT(filters_[filling_filter_].may_contain(places_[i].hash),
                    "a key is in its write buffer's filter before it can be read");
    filling_->set(*places_[i].entry, batch[i], newest_, read_upto);
  }
}

std::size_t WriteBuffer::bytes() const {
  return filling_->bytes();
}

void WriteBuffer::seal() {
  auto fresh = std::make_shared<Memtable>(spare_);
  const std::lock_guard lock(mutex_);
  CAIRN_INVARIANT(!moving_, "a write buffer is sealed only after the previous one has moved");
  moving_ = std::exchange(filling_, std::move(fresh));
  filling_filter_ = 1 - filling_filter_;
  next_ = moving_->end();
  cache_.end_era();
}

bool WriteBuffer::next(Memtable::Position begin, std::size_t bytes_max, leveldb::WriteBatch& out,
                       ValueMover& values) {
  // Nobody changes a table that moves, and only this thread lets it go.
  if (next_ == begin) return false;
  // Values lie in the order of their writes, so each is asked for some entries before its turn.
  constexpr int kEntriesAhead = 8;
  auto ahead = next_;
  for (int i = 0; i < kEntriesAhead && ahead != begin; ++i) --ahead;
  while (next_ != begin && out.ApproximateSize() < bytes_max) {
    if (ahead != begin) fetch_memory((--ahead)->newest);
    --next_;
    const Memtable::Value* const value = next_->newest;
    if (value == nullptr) continue;
    cache_.forget(next_->key());
    if (value->sequence <= moved_upto_ || values.take(*next_, *value)) continue;
    if (value->removed) {
      out.Delete(slice(next_->key()));
    } else {
      out.Put(slice(next_->key()), slice(value->bytes()));
    }
  }
  return true;
}

void WriteBuffer::moved() {
  std::shared_ptr<Memtable> gone;  // freed without the lock
  const std::lock_guard lock(mutex_);
  CAIRN_INVARIANT(next_ == moving().begin(),
                  "a write buffer is dropped only when LevelDB has all its records");
  gone.swap(moving_);
  filters_[1 - filling_filter_].clear();
}

// --- reading
// --------------------------------------------------------------------------------------

Found WriteBuffer::get(std::string_view key, std::string* value, const Frozen* moment) const {
  const std::uint64_t hash = Memtable::hash_of(key);
  if (moment == nullptr && !filters_[0].may_contain(hash) && !filters_[1].may_contain(hash))
    return Found::kUnknown;
  const std::shared_lock lock(mutex_);
  const Memtable::Sequence at = moment != nullptr ? moment->at : newest_;
  for (const Memtable* table : {moment != nullptr ? moment->filling.get() : filling_.get(),
                                moment != nullptr ? moment->moving.get() : moving_.get()}) {
    const Memtable::Entry* const entry = table != nullptr ? table->find(key, hash) : nullptr;
    const Memtable::Value* const found = entry != nullptr ? entry->value_at(at) : nullptr;
    if (found == nullptr) continue;
    if (found->removed) return Found::kAbsent;
    value->assign(found->bytes());
    return Found::kPresent;
  }
  return Found::kUnknown;
}

void WriteBuffer::add_reader() {
  const std::lock_guard lock(readers_mutex_);
  if (readers_.empty() || readers_.back().at != newest_) readers_.push_back({newest_, 0});
  ++readers_.back().count;
}

Memtable::Sequence WriteBuffer::newest_reader() {
  const std::lock_guard lock(readers_mutex_);
  return readers_.empty() ? 0 : readers_.back().at;
}

void WriteBuffer::release(const Frozen& moment) {
  const std::lock_guard lock(readers_mutex_);
  const auto same = std::ranges::lower_bound(readers_, moment.at, {}, &Readers::at);
  CAIRN_INVARIANT(same != readers_.end() && same->at == moment.at,
                  "a snapshot of the write buffer is released once");
  if (--same->count == 0) readers_.erase(same);
}

// --- walking
// --------------------------------------------------------------------------------------

void WriteBuffer::Cursor::begin_at(std::string_view key, bool up) {
  const std::shared_lock lock(mutex_);
  is_up_ = up;
  position_ = up || !key.empty() ? table_.lower_bound(key) : table_.end();
  take(2);
}

void WriteBuffer::Cursor::take_more() {
  const std::shared_lock lock(mutex_);
  take(std::min(wanted_ + 2, kTakenMax));
}

void WriteBuffer::Cursor::take(std::size_t wanted) {
  constexpr std::size_t kUsualValueBytes = 384;
  wanted_ = wanted;
  const Memtable::Position last = is_up_ ? table_.end() : table_.begin();
  for (shown_ = count_ = 0; count_ == 0 && position_ != last;) {
    std::array<const Memtable::Entry*, kTakenMax> entries;
    std::size_t size = 0;
    for (; size < wanted && position_ != last; ++size) {
      entries[size] = &*(is_up_ ? position_++ : --position_);
      fetch_memory(entries[size]->newest, kUsualValueBytes);
    }
    for (const Memtable::Entry* const entry : std::span(entries).first(size))
      if (const Memtable::Value* const value = entry->value_at(at_))
        taken_[count_++] = {entry->key(), value};
  }
}

}  // namespace cairn::kv
