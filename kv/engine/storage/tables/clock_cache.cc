#include "kv/engine/storage/tables/clock_cache.h"

namespace cairn::kv {

ClockCache::Evicted::~Evicted() {
  entries.clear_and_dispose([](const CacheEntry* entry) { intrusive_ptr_release(entry); });
}

void ClockCache::keep(CacheSlot& slot, CacheEntry& entry, const Limits& limits) noexcept {
  if (entry.bytes() > limits.bytes) return;
  Evicted evicted;
  const std::lock_guard lock(mutex_);
  if (slot.peek() != nullptr) return;
  evict_down_to({limits.bytes - entry.bytes(), limits.entries - 1}, evicted);
  intrusive_ptr_add_ref(&entry);
  entry.slot_ = &slot;
  bytes_ += entry.bytes();
  clock_.push_back(entry);
  slot.set(&entry);
}

void ClockCache::trim(const Limits& limits) noexcept {
  Evicted evicted;
  const std::lock_guard lock(mutex_);
  evict_down_to(limits, evicted);
}

/// An entry that a reader holds is spared if possible, since evicting it would free nothing yet.
void ClockCache::evict_down_to(const Limits& limits, Evicted& evicted) {
  std::size_t spared_max = 2 * clock_.size();
  while (bytes_ > limits.bytes || clock_.size() > limits.entries) {
    const CacheEntry& oldest = clock_.front();
    const bool is_used = oldest.slot_->is_used_.exchange(false) || oldest.use_count() > 1;
    if (is_used && spared_max > 0) {
      --spared_max;
      clock_.splice(clock_.end(), clock_, clock_.begin());
    } else {
      evict(oldest, evicted);
    }
  }
}

void ClockCache::evict(const CacheEntry& entry, Evicted& evicted) {
  entry.slot_->set(nullptr);
  bytes_ -= entry.bytes();
  evicted.entries.splice(evicted.entries.end(), clock_, clock_.iterator_to(entry));
}

}  // namespace cairn::kv
