// The node's ticks. While nothing is due it sleeps through them: the clock counts them, and whoever
// wants to know is told late. Never more than time has passed. Home executor only.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

namespace cairn::kv {

class Ticks {
 public:
  using Micros = std::chrono::microseconds;
  static constexpr Micros kLength = std::chrono::milliseconds{10};

  /// How many have passed. The one that the node will be woken for comes with its timer alone: a
  /// clock that jumps ahead brings no more than the others.
  [[nodiscard]] std::uint64_t passed(Micros now) {
    if (!asleep()) return count_;
    const std::uint64_t whole = now > at_ ? static_cast<std::uint64_t>((now - at_) / kLength) : 0;
    const std::uint64_t more = std::min(whole, due_ - count_ - 1);
    count_ += more;
    at_ += kLength * static_cast<std::int64_t>(more);
    return count_;
  }
  /// Likewise, but for those that are slept through just now.
  [[nodiscard]] std::uint64_t count() const { return count_; }
  /// Some will pass of which nobody is told at once.
  [[nodiscard]] bool asleep() const { return due_ > count_ + 1; }
  /// The node is woken for the very next one.
  [[nodiscard]] bool awake() const { return due_ == count_ + 1; }

  /// The next `idle` ones need nobody: after how long a timer shall ring for the one behind them,
  /// under the number timer(). Nothing: one that rings as soon is set.
  [[nodiscard]] std::optional<Micros> plan(std::uint64_t idle, Micros now) {
    if (timer_ == 0) at_ = now;
    const std::uint64_t due = passed(now) + 1 + idle;
    if (due_ > count_ && due_ <= due) return std::nullopt;
    due_ = due;
    ++timer_;
    const Micros whole = kLength * static_cast<std::int64_t>(due_ - count_);
    return std::max(Micros{1}, whole - std::max(Micros{0}, now - at_));
  }
  [[nodiscard]] std::uint64_t timer() const { return timer_; }
  /// False: another one has taken this timer's place.
  [[nodiscard]] bool rang(std::uint64_t timer, Micros now) {
    if (timer != timer_) return false;
    count_ = due_;
    at_ = now;
    return true;
  }

 private:
  std::uint64_t count_ = 0;
  std::uint64_t due_ = 0;  // the next one that the node is woken for; count_: none is yet
  std::uint64_t timer_ = 0;
  Micros at_{0};  // when count_ was reached
};

}  // namespace cairn::kv
