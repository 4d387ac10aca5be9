// The backoff for a node that has failed as a leader: how long it must stay healthy before it leads
// again. Each further failure doubles the time, so that leadership stops flapping. No I/O.
#pragma once

#include <algorithm>
#include <chrono>

namespace cairn::kv {

class Probation {
 public:
  using Time = std::chrono::microseconds;

  /// Starts a probation, twice as long as the last. A failure during a probation only restarts it.
  void failed(Time now) {
    if (now - unsound_at_ > kForgottenAfter) length_ = Time{0};
    if (is_over(now)) length_ = std::clamp(2 * length_, kFirst, kLongest);
    unsound_at_ = now;
  }
  /// Restarts the probation, unless it is over.
  void restart(Time now) {
    if (!is_over(now)) unsound_at_ = now;
  }
  [[nodiscard]] bool is_over(Time now) const {
    return length_ == Time{0} || now - unsound_at_ >= length_;
  }
  [[nodiscard]] Time length() const { return length_; }

 private:
  static constexpr Time kFirst = std::chrono::seconds{5};
  static constexpr Time kLongest = std::chrono::minutes{10};
  static constexpr Time kForgottenAfter = std::chrono::minutes{30};

  Time length_{0};
  Time unsound_at_{0};
};

}  // namespace cairn::kv
