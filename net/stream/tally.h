// A number that one thread changes and any thread may read. It costs what a plain number does.
#pragma once

#include <atomic>
#include <cstdint>

namespace cairn::net {

class Tally {
 public:
  [[nodiscard]] std::uint64_t value() const { return value_.load(std::memory_order_acquire); }

  // Only the single writing thread may call the functions below.
  void set(std::uint64_t value) { value_.store(value, std::memory_order_release); }
  void operator+=(std::uint64_t more) { set(value_.load(std::memory_order_relaxed) + more); }
  void operator+=(const Tally& more) { *this += more.value(); }
  void operator++() { *this += 1; }
  void operator--() { set(value_.load(std::memory_order_relaxed) - 1); }

 private:
  std::atomic<std::uint64_t> value_{0};
};

}  // namespace cairn::net
