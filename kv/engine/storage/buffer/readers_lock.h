// A lock for many short reads and few writes. A reader writes only to a cache line of its own, so
// readers do not slow each other down. A writer looks at the lines of all threads that have read.
#pragma once

#include <array>
#include <atomic>
#include <bit>
#include <mutex>
#include <thread>

namespace cairn::kv {

/// It is not recursive, and must be released by the thread that took it. A writer spins while it
/// waits, so no reader may wait for a disk under it.
class ReadersLock {
 public:
  void lock_shared() {
    const unsigned own = own_slot();
    if ((used_slots_ & 1U << own) == 0) used_slots_ |= 1U << own;
    std::atomic<unsigned>& readers = slots_[own].readers;
    for (int spins = 0; spins < kSpins; ++spins) {
      if (is_writing_.load(std::memory_order_relaxed)) continue;
      ++readers;
      if (!is_writing_) return;
      --readers;
    }
    const std::lock_guard after_the_writer(writer_);
    ++readers;
  }
  void unlock_shared() { slots_[own_slot()].readers.fetch_sub(1, std::memory_order_release); }

  void lock() {
    writer_.lock();
    is_writing_ = true;
    for (unsigned used = used_slots_; used != 0; used &= used - 1)
      for (int spins = 0; slots_[std::countr_zero(used)].readers != 0;)
        spins < kSpins ? void(++spins) : std::this_thread::yield();
  }
  void unlock() {
    is_writing_.store(false, std::memory_order_release);
    writer_.unlock();
  }

 private:
  static constexpr unsigned kSlots = 16;
  static constexpr int kSpins = 8000;  // a few microseconds
  struct alignas(64) Slot {
    std::atomic<unsigned> readers{0};
  };
  static unsigned own_slot() {
    static std::atomic<unsigned> threads{0};
    static constinit thread_local unsigned slot = kSlots;
    if (slot == kSlots) slot = threads++ % kSlots;
    return slot;
  }

  std::array<Slot, kSlots> slots_;
  std::atomic<bool> is_writing_{false};
  std::atomic<unsigned> used_slots_{0};
  std::mutex writer_;  // unchecked, because it guards no field and is held from lock() to unlock()
};

}  // namespace cairn::kv
