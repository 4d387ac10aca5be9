// Reports changes of a value that may flap. A new value counts once it has lasted for a hold time,
// which doubles after each short-lived value. So however fast the value changes, the reports stay
// few, and the last report is true.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

namespace cairn::kv {

template <class T>
class Debouncer {
 public:
  using Micros = std::chrono::microseconds;

  /// `hold` is the least time for which a new value has to last.
  Debouncer(T first, Micros hold) : value_(std::move(first)), least_(hold), hold_(hold) {}

  /// Notes that the value is `seen` at `now`. If that now counts as the new value, this returns how
  /// long the previous value lasted.
  [[nodiscard]] std::optional<Micros> look(const T& seen, Micros now) {
    if (!since_) since_ = now;
    if (seen == value_) {
      next_.reset();
      return std::nullopt;
    }
    if (!next_ || *next_ != seen) {
      next_ = seen;
      next_since_ = now;
    }
    if (now - next_since_ < hold_) return std::nullopt;
    const Micros lasted = next_since_ - *since_;
    hold_ = lasted < kShortLived ? std::min(2 * hold_, kHoldMax) : least_;
    value_ = *std::exchange(next_, std::nullopt);
    since_ = next_since_;
    return lasted;
  }
  [[nodiscard]] const T& value() const { return value_; }

 private:
  static constexpr Micros kShortLived = std::chrono::seconds{10};
  static constexpr Micros kHoldMax = std::chrono::minutes{1};

  T value_;
  std::optional<Micros> since_;  // when the value began; empty before the first look() call
  std::optional<T> next_;
  Micros next_since_{0};
  const Micros least_;
  Micros hold_;
};

}  // namespace cairn::kv
