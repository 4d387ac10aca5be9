// An adaptive spin wait for blocking calls. An unsynced write is often answered in less time than
// it takes to put its thread to sleep and wake it, so the caller spins briefly first.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <thread>

namespace cairn::kv {

/// Spins until the flag is set, for 300 µs at most. It yields, because the thread that will set the
/// flag may be waiting for this core. A spin that runs out of time has wasted the core or lost it
/// to another program. So this thread's next calls then return at once, about twice as many of them
/// each time.
inline void spin_briefly_until(const std::atomic<bool>& flag) {
  constexpr std::chrono::microseconds kSpinMax{300};
  constexpr unsigned kSkippedMax = 255;
  thread_local unsigned skipped = 0, to_skip = 0;
  if (skipped++ < to_skip) return;
  const auto until = std::chrono::steady_clock::now() + kSpinMax;
  bool is_in_time = true;
  while (is_in_time && !flag.load(std::memory_order_relaxed)) {
    std::this_thread::yield();
    is_in_time = std::chrono::steady_clock::now() < until;
  }
  skipped = 0;
  to_skip = is_in_time ? to_skip / 4 : std::min(2 * to_skip + 1, kSkippedMax);
}

}  // namespace cairn::kv
