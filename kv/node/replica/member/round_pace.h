// Decides when the next batch (round) of writes or reads is sent while earlier ones are in flight.
// With low latency it pays to wait for their answers, because larger batches cost less. With high
// latency, waiting would add up to a whole round trip to each request. Does no I/O.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

namespace cairn::kv {

/// A link counts as long at this round-trip time or more. Shorter times are mostly processing.
inline constexpr std::chrono::microseconds kLongRoundTrip = std::chrono::milliseconds{1};

/// Returns the interval between two pipelined batches, each with a disk sync that takes `sync`.
/// Returns 0 if a batch should wait for the answers to the previous batch.
[[nodiscard]] inline std::chrono::microseconds round_interval(std::chrono::microseconds round_trip,
                                                              std::chrono::microseconds sync) {
  constexpr std::chrono::microseconds kIntervalMin{250};
  constexpr int kRoundsPerTrip = 8;
  if (round_trip < kLongRoundTrip || round_trip <= sync) return {};
  return std::max({sync, round_trip / kRoundsPerTrip, kIntervalMin});
}

class RoundPace {
 public:
  using Time = std::chrono::microseconds;

  [[nodiscard]] bool is_due(Time now, Time interval) const { return now >= left_at_ + interval; }
  void left(Time now) { left_at_ = now; }
  /// Returns the delay for a timer that sends the next batch, or nullopt if a timer that fires by
  /// then is already set.
  [[nodiscard]] std::optional<Time> timer(Time now, Time interval) {
    const Time due = std::max(left_at_ + interval, now + Time{1});
    if (rings_at_ > now && rings_at_ <= due) return std::nullopt;
    rings_at_ = due;
    return due - now;
  }

 private:
  Time left_at_{0};
  Time rings_at_{0};
};

}  // namespace cairn::kv
