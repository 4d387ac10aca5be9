// A circuit breaker: a node or a partition that keeps failing gets no calls for a while, then one
// trial call, then more as its answers come (hazard O1). It is pure: the caller tells it the time.
#pragma once

#include <chrono>
#include <cstdint>

#include "cairn/kv/client.h"

namespace cairn::kv::client {

class Breaker {
 public:
  using Micros = std::chrono::microseconds;

  /// The health of the node or partition, as an attempt showed it. Refusing bad input is kWorks.
  enum class Sign : std::uint8_t { kWorks, kFails, kNothing };

  /// `options` must outlive the breaker.
  Breaker(const BreakerOptions& options, std::uint64_t seed)
      : options_(&options), random_(seed | 1) {}

  /// Says whether an attempt may begin now.
  [[nodiscard]] bool admits(Micros now) { return closed() || admits_with_care(now); }
  void begin() { ++under_way_; }
  /// Ends the attempt that began at `began`. Returns true if that opens a closed breaker.
  bool end(Sign sign, Micros began, Micros now);
  /// Ends the pause early, for example because the partition has a new leader.
  void hasten() { paused_until_ = Micros{0}; }
  /// Closes the breaker, because what it counted as failures were only late answers.
  void reset() {
    window_ = 0;
    failures_ = successes_ = 0;
  }

  [[nodiscard]] bool closed() const { return window_ == 0; }

 private:
  [[nodiscard]] bool admits_with_care(Micros now);
  [[nodiscard]] bool keeps_failing(Sign sign, Micros now);
  void pause(Micros now);
  void widen(Micros now);

  const BreakerOptions* options_;
  std::uint64_t random_;
  std::uint64_t under_way_ = 0;

  // While the breaker is closed, these describe the present run of mostly failed attempts.
  Micros failing_since_{0};
  std::uint64_t failures_ = 0;
  std::uint64_t successes_ = 0;

  double window_ = 0;  // attempts that may be in flight; 0 means any number
  Micros pause_{0};
  Micros paused_until_{0};
  Micros narrowed_at_{0};  // when the window last shrank; earlier attempts are ignored
  Micros turned_away_at_{0};
};

}  // namespace cairn::kv::client
