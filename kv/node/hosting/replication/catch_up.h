// Tracks a follower that catches up, by snapshot or from the log: whether it progresses, whether it
// outpaces new writes, and how much writers must be throttled for it to finish. No I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "raft/types.h"

namespace cairn::kv {

class CatchUp {
 public:
  using Time = std::chrono::microseconds;

  /// One sample of the follower's progress, taken by the leader.
  struct Look {
    Time at{0};
    raft::Index last = 0;   // the leader's last log index
    raft::Index match = 0;  // the follower's match index
    /// The follower's effective position: `match`, or less while it has much to apply, or 0 if the
    /// entries that it needs have been trimmed.
    raft::Index reached = 0;
    std::uint64_t snapshot_bytes = 0;  // sent by the running stream
    std::uint64_t entry_bytes = 0;     // the average size of a log entry
    bool by_snapshot = false;
    bool may_slow_writers = false;
    std::uint64_t partition_bytes = 0;
    std::uint64_t room = 0;  // the bytes by which the leader's log may still grow
    bool answers = true;
  };
  /// The rates at which the leader writes and the follower receives, in bytes a second.
  struct Rates {
    std::uint64_t written = 0, taken = 0;
    bool by_snapshot = false;
  };

  void see(const Look& look);

  [[nodiscard]] bool advances(Time now) const {
    return advanced_at_ && now - *advanced_at_ < kStandstill;
  }
  /// Returns the rates of the last whole period, or zeros.
  [[nodiscard]] const Rates& rates() const { return rates_; }
  /// Returns the limit on the group's writes in bytes a second, or nullopt if there is none.
  [[nodiscard]] std::optional<std::uint64_t> write_limit(Time now) const;

 private:
  static constexpr Time kPeriod = std::chrono::seconds{5};
  static constexpr Time kStandstill = std::chrono::seconds{15};

  struct Slowdown {
    double unslowed = 0, allowed = 0;  // log bytes a second
    double scale = 1;                  // the bytes that the pacer counts for a byte of the log
  };

  void skip_time_away(const Look& look, Time away);
  void begin_period(const Look& look);
  /// Returns the write rate that still lets the follower catch up.
  [[nodiscard]] double allowed_rate(const Look& look) const;
  void adjust_slowdown(const Look& look);

  std::optional<Look> last_;
  std::optional<Time> advanced_at_;
  Time period_began_{0};
  std::uint64_t written_ = 0, taken_ = 0;
  Rates rates_;
  int periods_lost_ = 0;
  std::optional<Slowdown> slowdown_;
};

}  // namespace cairn::kv
