// An adaptive spin wait for blocking calls. An unsynced write is often answered in less time than
// it takes to put its thread to sleep and wake it, so the caller spins briefly first.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>

namespace cairn::kv {

/// Spins until the flag is set, for 100 µs at most. With few processors, spinning may keep the very
/// thread from running that would set the flag. So this backs off: after each spin that ends
/// without the flag, this thread's next calls return at once, about twice as many of them each
/// time.
inline void spin_briefly_until(const std::atomic<bool>& flag) {
  constexpr std::chrono::microseconds kSpinMax{100};
  constexpr unsigned kSkippedMax = 255;
  thread_local unsigned skipped = 0, to_skip = 0;
  if (skipped++ < to_skip) return;
  const auto until = std::chrono::steady_clock::now() + kSpinMax;
  bool is_set = false;
  while (!is_set && std::chrono::steady_clock::now() < until)
    is_set = flag.load(std::memory_order_relaxed);
  skipped = 0;
  to_skip = is_set ? to_skip / 4 : std::min(2 * to_skip + 1, kSkippedMax);
}

}  // namespace cairn::kv
