#include "kv/engine/storage/buffer/memtable.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>
#include <new>
#include <utility>

#include "kv/command/types/invariant.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/engine/storage/common/huge_pages.h"
#include "kv/engine/storage/common/prefetch.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kFirstBlockBytes = 4u << 10;  // many small tables live in a simulated cluster
constexpr std::size_t kSmallBlockBytesMax = 512u << 10;
/// Larger than what malloc ever takes from its heap: of such a block only touched pages are memory,
/// and all of them go back to the system when it is freed.
constexpr std::size_t kLargeBlockBytes = (32u << 20) + (64u << 10);
constexpr std::size_t kAlignment = alignof(std::uint64_t);

std::size_t aligned(std::size_t bytes) {
  return (bytes + kAlignment - 1) & ~(kAlignment - 1);
}

/// Asks the processor for an entry and for the first bytes of its key.
void fetch_entry(const Memtable::Entry& entry) {
  constexpr std::size_t kKeyBytes = 24;
  fetch_memory(&entry, sizeof(entry) + kKeyBytes);
}

}  // namespace

Memtable::~Memtable() {
  if (first_large_block_) spare_->exchange(std::move(first_large_block_));
}

std::uint64_t Memtable::hash_of(std::string_view key) noexcept {
  return hash64(key);
}

const Memtable::Value* Memtable::Entry::value_at(Sequence at) const {
  const Value* value = newest;
  while (value != nullptr && value->sequence > at) value = value->older;
  return value;
}

const Memtable::Entry* Memtable::find(std::string_view key, std::uint64_t hash) const {
  const auto found = by_hash_.find(hash);
  const Entry* entry = found == by_hash_.end() ? nullptr : found->second;
  while (entry != nullptr && entry->key() != key) entry = entry->same_hash;
  return entry;
}

/// Asks for both children before it compares, since either is likely to miss the processor's cache.
Memtable::Position Memtable::lower_bound(std::string_view key) const {
  using Nodes = InOrder::node_traits;
  Position found = end();
  for (auto node = Nodes::get_parent(end().pointed_node()); node != nullptr;) {
    const Entry& here = *InOrder::value_traits::to_value_ptr(node);
    const auto left = Nodes::get_left(node), right = Nodes::get_right(node);
    for (const auto child : {left, right}) fetch_memory(child, sizeof(Entry) + key.size());
    const bool is_below = here.key() < key;
    if (!is_below) found = in_order_.iterator_to(here);
    node = is_below ? right : left;
  }
  return found;
}

void Memtable::locate(std::span<Place> places) const {
  for (Place& place : places) {
    const auto found = by_hash_.find(place.hash);
    place.entry = found == by_hash_.end() ? nullptr : found->second;
    if (place.entry != nullptr) fetch_entry(*place.entry);
  }
  const Position after_last = last_ == nullptr ? end() : ++in_order_.iterator_to(*last_);
  std::array<Place*, kLocatedAtOnce> unplaced;
  std::size_t count = 0;
  for (Place& place : places) {
    while (place.entry != nullptr && place.entry->key() != place.key)
      place.entry = place.entry->same_hash;
    if (place.entry != nullptr) {
      // The new value will probably be written over this one.
      if (const Value* old = place.entry->newest)
        fetch_memory(old, sizeof(Value) + place.value_bytes);
    } else if (last_ != nullptr && last_->key() < place.key &&
               (after_last == end() || place.key < after_last->key())) {
      place.successor = after_last;
    } else {
      unplaced[count++] = &place;
    }
  }
  find_successors(std::span(unplaced).first(count));
}

/// All searches go down the tree together, one level in each round.
void Memtable::find_successors(std::span<Place*> places) const {
  using Nodes = InOrder::node_traits;
  std::array<Nodes::node_ptr, kLocatedAtOnce> nodes;
  nodes.fill(Nodes::get_parent(end().pointed_node()));  // the root
  for (Place* place : places) place->successor = end();
  for (bool searching = !in_order_.empty(); std::exchange(searching, false);) {
    for (std::size_t i = 0; i < places.size(); ++i) {
      if (nodes[i] == nullptr) continue;
      const Entry& here = *InOrder::value_traits::to_value_ptr(nodes[i]);
      const bool before = places[i]->key < here.key();
      if (before) places[i]->successor = in_order_.iterator_to(here);
      nodes[i] = before ? Nodes::get_left(nodes[i]) : Nodes::get_right(nodes[i]);
      if (nodes[i] == nullptr) continue;
      fetch_entry(*InOrder::value_traits::to_value_ptr(nodes[i]));
      searching = true;
    }
  }
}

Memtable::Entry& Memtable::make_entry(const Place& place) {
  const std::string_view key = place.key;
  Entry*& first = by_hash_[place.hash];
  for (Entry* entry = first; entry != nullptr; entry = entry->same_hash)
    if (entry->key() == key) return *entry;
  auto* const made = new (allocate(sizeof(Entry) + key.size())) Entry;
  made->key_size = static_cast<std::uint32_t>(key.size());
  std::memcpy(static_cast<void*>(made + 1), key.data(), key.size());
  made->same_hash = std::exchange(first, made);
  in_order_.insert(place.successor, *made);  // it checks the hint, and searches if that is wrong
  return *(last_ = made);
}

void Memtable::set(Entry& entry, const RecordBatch::Change& change, Sequence now,
                   Sequence newest_reader) {
  CAIRN_INVARIANT(now > newest_reader, "no open snapshot sees a later write");
  const RecordBytes& bytes = change.bytes;
  Value* value = entry.newest;
  if (value == nullptr && change.old_place.file != 0)
    entry.old_place = new (allocate(sizeof(ValuePlace))) ValuePlace(change.old_place);
  const bool is_read = value != nullptr && value->sequence <= newest_reader;
  if (value == nullptr || is_read || value->capacity < bytes.size()) {
    Value* const fresh = make_value(bytes.size());
    fresh->older = is_read ? value : value == nullptr ? nullptr : value->older;
    entry.newest = value = fresh;
  }
  value->sequence = now;
  value->removed = change.removes;
  value->is_checked.store(false, std::memory_order_relaxed);
  if (change.removes) entry.was_removed = true;
  value->size = static_cast<std::uint32_t>(bytes.size());
  char* const rest =
      std::copy(bytes.borrowed.begin(), bytes.borrowed.end(), reinterpret_cast<char*>(value + 1));
  std::copy(bytes.owned.begin(), bytes.owned.end(), rest);
}

Memtable::Value* Memtable::make_value(std::size_t size) {
  const std::size_t whole = aligned(sizeof(Value) + size);
  auto* const value = new (allocate(whole)) Value;
  value->capacity = static_cast<std::uint32_t>(whole - sizeof(Value));
  return value;
}

void Memtable::add_block(std::size_t bytes_min) {
  const std::size_t next = bytes_ < 2 * kSmallBlockBytesMax
                               ? std::clamp(bytes_, kFirstBlockBytes, kSmallBlockBytesMax)
                               : kLargeBlockBytes;
  const std::size_t size = std::max(next, bytes_min);
  const bool large = size >= kLargeBlockBytes;
  const bool reuses = size == kLargeBlockBytes && !first_large_block_;
  std::unique_ptr<char[]>& block = reuses ? first_large_block_ : blocks_.emplace_back();
  if (reuses) block = spare_->exchange(nullptr);
  if (!block) block = std::make_unique_for_overwrite<char[]>(size + (large ? kHugePageBytes : 0));
  free_ = large ? in_huge_pages(block.get(), size) : block.get();
  left_ = size;
}

void* Memtable::allocate(std::size_t bytes) {
  bytes = aligned(bytes);
  if (bytes > left_) add_block(bytes);
  left_ -= bytes;
  bytes_ += bytes;
  return std::exchange(free_, free_ + bytes);
}

}  // namespace cairn::kv
