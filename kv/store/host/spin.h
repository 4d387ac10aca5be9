// Lets a caller spin instead of sleeping when its answer is about to arrive.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>

namespace cairn::kv {

/// Spins until the flag is set, for 100 µs at most. A thread that has spun in vain skips the spin
/// more and more often, since it may be keeping the processor from the thread that it waits for.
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
