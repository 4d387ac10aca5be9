// How long a node that has failed as a leader must be sound before it is asked to lead again. Each
// further failure doubles that time, so that leadership comes to rest. Pure.
#pragma once

#include <algorithm>
#include <chrono>

namespace cairn::kv {

class Probation {
 public:
  using Time = std::chrono::microseconds;

  /// A failure during the probation belongs to the one that began it.
  void failed(Time now) {
    if (now - unsound_at_ > kForgottenAfter) length_ = Time{0};
    if (is_over(now)) length_ = std::clamp(2 * length_, kFirst, kLongest);
    unsound_at_ = now;
  }
  /// Begins a probation that is not over once more.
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
