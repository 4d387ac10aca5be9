// Follows how one follower of a group catches up, by snapshot or from the log: whether it advances,
// and whether it gains on the writes. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "raft/types.h"

namespace cairn::kv {

class CatchUp {
 public:
  using Time = std::chrono::microseconds;

  /// What the leader sees at one moment.
  struct Look {
    Time at{0};
    raft::Index last = 0;              // of the leader's log
    raft::Index match = 0;             // of the follower's log
    std::uint64_t snapshot_bytes = 0;  // sent by the running stream
    std::uint64_t entry_bytes = 0;     // the average size of a log entry
    bool by_snapshot = false;
  };
  /// In bytes a second.
  struct Rates {
    std::uint64_t written = 0, taken = 0;
    bool by_snapshot = false;
  };

  void see(const Look& look) {
    const Look before = last_.value_or(look);
    last_ = look;
    if (look.match > before.match || look.snapshot_bytes > before.snapshot_bytes)
      advanced_at_ = look.at;
    if (before.at == look.at || before.by_snapshot != look.by_snapshot) return begin_period(look);
    written_ += (look.last - std::min(look.last, before.last)) * look.entry_bytes;
    taken_ += look.by_snapshot
                  ? look.snapshot_bytes - std::min(look.snapshot_bytes, before.snapshot_bytes)
                  : (look.match - std::min(look.match, before.match)) * look.entry_bytes;
    if (look.at - period_began_ < kPeriod) return;
    const double seconds = std::chrono::duration<double>(look.at - period_began_).count();
    rates_ = {static_cast<std::uint64_t>(static_cast<double>(written_) / seconds),
              static_cast<std::uint64_t>(static_cast<double>(taken_) / seconds), look.by_snapshot};
    begin_period(look);
  }

  [[nodiscard]] bool advances(Time now) const {
    return advanced_at_ && now - *advanced_at_ < kStandstill;
  }
  /// Returns the rates of the last whole period, or zeros.
  [[nodiscard]] const Rates& rates() const { return rates_; }

 private:
  static constexpr Time kPeriod = std::chrono::seconds{5};
  static constexpr Time kStandstill = std::chrono::seconds{15};

  void begin_period(const Look& look) {
    period_began_ = look.at;
    written_ = taken_ = 0;
  }

  std::optional<Look> last_;
  std::optional<Time> advanced_at_;
  Time period_began_{0};
  std::uint64_t written_ = 0, taken_ = 0;
  Rates rates_;
};

}  // namespace cairn::kv
