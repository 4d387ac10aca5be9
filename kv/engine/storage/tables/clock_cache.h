// The cache of open tables, and that of their blocks. Whoever owns a thing that may be cached has a
// slot for it, so a reader finds the entry without a hash table and without the cache's mutex.
#pragma once

#include <atomic>
#include <boost/intrusive/list.hpp>
#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <boost/smart_ptr/intrusive_ref_counter.hpp>
#include <cstddef>
#include <cstdint>
#include <span>
#include <thread>

#include "wal/port/mutex.h"

namespace cairn::kv {

class CacheSlot;

/// It lives as long as the cache or any reader refers to it.
class CacheEntry : public boost::intrusive_ref_counter<CacheEntry>,
                   public boost::intrusive::list_base_hook<> {
 public:
  CacheEntry() = default;
  virtual ~CacheEntry() = default;
  CacheEntry(const CacheEntry&) = delete;
  CacheEntry& operator=(const CacheEntry&) = delete;

  [[nodiscard]] virtual std::size_t bytes() const = 0;

 private:
  friend class ClockCache;
  CacheSlot* slot_ = nullptr;  // while it is cached
};

/// Any thread may use it. Its owner must pass it to ClockCache::drop() before it ends.
class CacheSlot {
 public:
  /// Returns the entry, which must be a T, or null.
  template <class T>
  [[nodiscard]] boost::intrusive_ptr<const T> get() {
    lock();
    boost::intrusive_ptr<const T> entry(static_cast<const T*>(entry_.load(kRelaxed)));
    unlock();
    if (entry) is_used_.store(true, kRelaxed);
    return entry;
  }
  /// The result may be out of date at once, so it must not be dereferenced.
  [[nodiscard]] const void* peek() const { return entry_.load(kRelaxed); }
  /// Counts a miss, and returns true for every `nth`. Threads that race may lose a count.
  [[nodiscard]] bool is_nth_miss(unsigned nth) {
    const unsigned misses = misses_.load(kRelaxed) + 1U;
    misses_.store(static_cast<std::uint8_t>(misses < nth ? misses : 0), kRelaxed);
    return misses >= nth;
  }

 private:
  friend class ClockCache;
  static constexpr std::memory_order kRelaxed = std::memory_order_relaxed;

  /// The lock is held only to count a reference, so that the entry cannot be freed meanwhile.
  void lock() {
    while (is_locked_.exchange(true, std::memory_order_acquire)) std::this_thread::yield();
  }
  void unlock() { is_locked_.store(false, std::memory_order_release); }
  void set(const CacheEntry* entry) {
    lock();
    entry_.store(entry, kRelaxed);
    unlock();
  }

  std::atomic<const CacheEntry*> entry_{nullptr};
  std::atomic<bool> is_locked_{false}, is_used_{false};
  std::atomic<std::uint8_t> misses_{0};
};

/// Evicts by the CLOCK algorithm. Any thread may use it. Entries are freed without its mutex.
class ClockCache {
 public:
  struct Limits {
    std::size_t bytes = 0, entries = SIZE_MAX;
  };

  /// Puts a new entry into `slot`, unless another thread was first or the entry is too large.
  void keep(CacheSlot& slot, CacheEntry& entry, const Limits& limits) noexcept;
  void trim(const Limits& limits) noexcept;
  template <class Slot>
  void drop(std::span<Slot> slots) noexcept {
    Evicted evicted;
    const std::lock_guard lock(mutex_);
    for (const CacheSlot& slot : slots)
      if (const CacheEntry* const entry = slot.entry_) evict(*entry, evicted);
  }
  /// It takes no lock.
  [[nodiscard]] std::size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

 private:
  using Entries = boost::intrusive::list<CacheEntry>;
  struct Evicted {
    ~Evicted();
    Entries entries;
  };

  void evict(const CacheEntry& entry, Evicted& evicted) CAIRN_REQUIRES(mutex_);
  void evict_down_to(const Limits& limits, Evicted& evicted) CAIRN_REQUIRES(mutex_);

  std::atomic<std::size_t> bytes_{0};
  port::Mutex mutex_;
  Entries clock_ CAIRN_GUARDED_BY(mutex_);  // The hand is at the front.
};

}  // namespace cairn::kv
