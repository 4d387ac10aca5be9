// Admission control for the queue of the event loop. The node limits only the calls that it has
// begun, and a program can make asynchronous calls faster than the loop takes them, until memory
// runs out. So the bytes of the queued calls are counted, and calls beyond a limit are refused.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace cairn::kv {

/// Any thread may use this class. `bytes` is the size of a call's keys and values.
class WaitingCalls {
 public:
  explicit WaitingCalls(std::uint64_t memory_bytes)
      : bytes_max_(std::max(memory_bytes / 4, kBytesMaxAtLeast)) {}

  /// Counts the call until leave(), or refuses it. The last call admitted may exceed the bound.
  [[nodiscard]] bool admit(std::size_t bytes) {
    if (bytes_.fetch_add(bytes + kBytesOfACall, std::memory_order_relaxed) < bytes_max_)
      return true;
    leave(bytes);
    ++refused_;
    return false;
  }
  void leave(std::size_t bytes) {
    bytes_.fetch_sub(bytes + kBytesOfACall, std::memory_order_relaxed);
  }
  [[nodiscard]] std::uint64_t refused() const { return refused_; }

 private:
  static constexpr std::uint64_t kBytesMaxAtLeast = 8u << 20;
  static constexpr std::size_t kBytesOfACall = 512;  // overhead: options, task and callback

  const std::uint64_t bytes_max_;
  std::atomic<std::uint64_t> bytes_{0}, refused_{0};
};

}  // namespace cairn::kv
