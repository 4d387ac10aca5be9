// A leaky bucket that holds one second of its rate. It counts in millionths, so that it is exact.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace cairn::kv {

/// A rate of 0 sets no limit. Rates and amounts are at most 2^40.
class Meter {
 public:
  using Time = std::chrono::microseconds;

  /// Returns how long it takes until `amount` fits. An amount larger than the bucket fits once the
  /// bucket is empty.
  [[nodiscard]] Time wait_for(std::uint64_t amount, std::uint64_t rate, Time now) const {
    if (rate == 0) return Time{0};
    const std::uint64_t level = level_at(now, rate);
    const std::uint64_t highest = (rate - std::min(amount, rate)) * kMillion;
    if (level <= highest) return Time{0};
    return Time(static_cast<Time::rep>((level - highest + rate - 1) / rate));
  }
  /// Adds `amount`, even if the bucket overflows. Later amounts wait until the excess leaks out.
  void add(std::uint64_t amount, std::uint64_t rate, Time now) {
    if (rate == 0) return;
    level_ = std::min(level_at(now, rate) + amount * kMillion, kLevelMax);
    at_ = now;
  }
  [[nodiscard]] bool is_empty(std::uint64_t rate, Time now) const {
    return rate == 0 || level_at(now, rate) == 0;
  }

 private:
  static constexpr std::uint64_t kMillion = 1'000'000;
  static constexpr std::uint64_t kLevelMax = std::uint64_t{1} << 62;

  [[nodiscard]] std::uint64_t level_at(Time now, std::uint64_t rate) const {
    const auto elapsed = static_cast<std::uint64_t>(std::max(now - at_, Time{0}).count());
    return elapsed > level_ / rate ? 0 : level_ - elapsed * rate;
  }

  std::uint64_t level_ = 0;
  Time at_{0};
};

}  // namespace cairn::kv
