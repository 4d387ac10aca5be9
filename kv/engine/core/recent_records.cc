#include "kv/engine/core/recent_records.h"

#include <algorithm>
#include <array>
#include <utility>

#include "kv/command/util/capacity.h"
#include "kv/engine/storage/common/prefetch.h"

namespace cairn::kv {
namespace {

constexpr std::size_t kIdleBatchesMax = 65'536;
/// The memory of a slot, with the overhead of the index and the allocator. It is a constant,
/// because the size of a string differs between standard libraries.
constexpr std::size_t kSlotBytes = 128;

}  // namespace

std::size_t RecentRecords::bytes_of(const Slot& slot) {
  return kSlotBytes + slot.capacity;
}

const std::string* RecentRecords::find(const Name& name, std::uint64_t word) const {
  const auto found = places_.find(name);
  if (found == places_.end()) return nullptr;
  const Slot& slot = slots_[found->second];
  return slot.word == word ? &slot.record : nullptr;
}

void RecentRecords::fetch(std::span<const Name> names) const {
  std::array<const Slot*, 32> slots;
  while (!places_.empty() && !names.empty()) {
    const std::span some = names.first(std::min(names.size(), slots.size()));
    names = names.subspan(some.size());
    std::size_t count = 0;
    for (const Name& name : some) {
      const auto found = places_.find(name);
      if (found == places_.end()) continue;
      slots[count] = &slots_[found->second];
      fetch_memory(slots[count++], sizeof(Slot));
    }
    for (const Slot* const slot : std::span(slots).first(count))
      fetch_memory(slot->record.data(), slot->record.size());
  }
}

void RecentRecords::keep(const Name& name, std::uint64_t word, std::string_view record) {
  idle_batches_ = 0;
  const auto [found, added] = places_.try_emplace(name, slots_.size());
  Slot& slot = added ? slots_.emplace_back() : slots_[found->second];
  if (!added) bytes_ -= bytes_of(slot);
  slot.name = name;
  slot.word = word;
  slot.record.assign(record);
  slot.capacity = grown_capacity(slot.capacity, record.size());
  bytes_ += bytes_of(slot);
}

void RecentRecords::forget(const Name& name) {
  if (const auto found = places_.find(name); found != places_.end()) evict(found->second);
}

void RecentRecords::trim() {
  if (bytes_ == 0 && published_bytes_.load(std::memory_order_relaxed) == 0) return;
  if (++idle_batches_ > kIdleBatchesMax) {
    slots_.clear();
    decltype(places_)().swap(places_);
    bytes_ = 0;
  }
  for (; bytes_ > bytes_max_; ++hand_) {
    if (hand_ >= slots_.size()) hand_ = 0;
    evict(hand_);
  }
  published_bytes_.store(bytes_, std::memory_order_relaxed);
}

/// Removes a record, and moves the last slot into its place.
void RecentRecords::evict(std::size_t place) {
  bytes_ -= bytes_of(slots_[place]);
  places_.erase(slots_[place].name);
  if (place + 1 != slots_.size()) {
    std::swap(slots_[place], slots_.back());
    places_[slots_[place].name] = place;
  }
  slots_.pop_back();
}

}  // namespace cairn::kv
