// Estimates a link's round-trip time as the shortest recent ping, because load and queues only ever
// lengthen a ping. This class does no I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>

namespace cairn::kv {

class RoundTripFilter {
 public:
  using Time = std::chrono::microseconds;

  /// Adds a ping's time. Several pings that agree on a much longer time mean that the path has
  /// changed, and replace the older pings.
  void add(Time ping) {
    long_pings_ = ping >= kJumpMin && ping >= value() * 3 / 2 ? long_pings_ + 1 : 0;
    pings_.push_back(std::max(ping, Time{1}));
    if (pings_.size() > kKept) pings_.pop_front();
    if (long_pings_ < kAgreeing) return;
    const auto first = pings_.end() - kAgreeing;
    const auto [least, most] = std::minmax_element(first, pings_.end());
    if (*most - *least > *least / 4) return;
    pings_.erase(pings_.begin(), first);
    long_pings_ = 0;
  }

  /// Returns 0 before the first ping.
  [[nodiscard]] Time value() const { return pings_.empty() ? Time{0} : std::ranges::min(pings_); }
  /// Says whether the path may have changed, so that the next ping should follow at once.
  [[nodiscard]] bool is_in_doubt() const { return long_pings_ > 0 && long_pings_ < kAgreeing; }
  /// Says whether there have been enough pings to trust value() as the link's latency.
  [[nodiscard]] bool is_settled() const { return std::ssize(pings_) >= kAgreeing; }

 private:
  static constexpr std::size_t kKept = 30;
  static constexpr std::ptrdiff_t kAgreeing = 4;
  /// The shortest ping that can indicate a changed network path. Busy nodes on one machine may
  /// consistently take nearly this long.
  static constexpr Time kJumpMin = std::chrono::milliseconds{4};

  std::deque<Time> pings_;
  std::ptrdiff_t long_pings_ = 0;  // consecutive pings that took much longer than value()
};

}  // namespace cairn::kv
