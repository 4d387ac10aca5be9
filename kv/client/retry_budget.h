// Attempts after failures must not outlive their cause: they are paid for by answers, and a little
// by time (hazard O1). The pauses between them grow and are never alike.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "cairn/kv/client.h"

namespace cairn::kv::client {

/// Returns between half and all of `whole`, and advances the generator `state`, which is not 0.
[[nodiscard]] inline std::chrono::microseconds jittered(std::chrono::microseconds whole,
                                                        std::uint64_t& state) {
  state ^= state << 13;
  state ^= state >> 7;
  state ^= state << 17;
  const auto half = static_cast<std::uint64_t>(whole.count() / 2);
  return std::chrono::microseconds(half + state % std::max<std::uint64_t>(half, 1));
}

class RetryBudget {
 public:
  using Micros = std::chrono::microseconds;

  RetryBudget(const RetryOptions& options, std::uint64_t seed)
      : options_(options), tokens_(static_cast<double>(options.burst)), state_(seed | 1) {}

  void answered() { earn(options_.per_answer); }
  void passed(Micros time) { earn(options_.per_second * static_cast<double>(time.count()) / 1e6); }
  /// False: not now.
  [[nodiscard]] bool take() {
    if (tokens_ < 1) return false;
    tokens_ -= 1;
    return true;
  }
  /// Before attempt n + 1: half to all of 8 ms, doubled with each, 500 ms at most.
  [[nodiscard]] Micros pause(unsigned attempts) {
    return jittered(Micros{std::min<std::int64_t>(500'000, 8'000ll << std::min(attempts, 10u))},
                    state_);
  }

 private:
  void earn(double tokens) {
    tokens_ = std::min(static_cast<double>(options_.burst), tokens_ + tokens);
  }

  const RetryOptions options_;
  double tokens_;
  std::uint64_t state_;
};

}  // namespace cairn::kv::client
