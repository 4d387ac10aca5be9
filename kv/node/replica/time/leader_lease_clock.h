// The clock by which a leader's lease runs out: the monotonic clock plus every forward step of the
// wall clock.
//
// The monotonic clock of a paused virtual machine may stand still while the others elect a new
// leader. If the hypervisor sets the wall clock on resume, that step ends the lease. A step for any
// other reason costs one round to a quorum. A pause that shows on neither clock goes unnoticed.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "net/clock.h"

namespace cairn::kv {

class LeaderLeaseClock {
 public:
  explicit LeaderLeaseClock(const net::Clock& clock) : clock_(clock) {}

  /// Never goes back, and never runs slower than the monotonic clock. Event loop only.
  [[nodiscard]] std::chrono::microseconds now() {
    const std::chrono::milliseconds wall(static_cast<std::int64_t>(clock_.wall_ms()));
    const std::chrono::microseconds monotonic = clock_.monotonic();
    const std::chrono::microseconds lead = wall - monotonic;
    // Do not mistake drift for a jump: allow for its maximum, a quarter of the elapsed time.
    const std::chrono::microseconds drift = (monotonic - std::exchange(read_at_, monotonic)) / 4;
    if (wall_lead_ && lead - *wall_lead_ > kJitter + drift) steps_ += lead - *wall_lead_;
    wall_lead_ = lead;
    return monotonic + steps_;
  }

 private:
  /// Tolerated noise: the clocks are read one after the other, and the wall clock in milliseconds.
  static constexpr std::chrono::milliseconds kJitter{2};

  const net::Clock& clock_;
  std::optional<std::chrono::microseconds> wall_lead_;  // wall minus monotonic, at the last reading
  std::chrono::microseconds read_at_{0};
  std::chrono::microseconds steps_{0};
};

}  // namespace cairn::kv
