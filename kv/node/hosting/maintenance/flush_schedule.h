// When the database is flushed. Seldom: what is written again and again then reaches a table once,
// and tables are merged less often. But what is unflushed takes memory, and after a crash it is
// applied again before the node serves. The members of a cluster hold the same and would all write
// and merge their tables in the same moments, so their flushes are staggered. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "kv/cluster/placement/member.h"

namespace cairn::kv {

class FlushSchedule {
 public:
  struct Amount {
    std::uint64_t buffered_bytes = 0;  // of memory, in what fills just now
    std::uint64_t written_bytes = 0;   // as this one and the next, since the database was opened
    std::uint64_t entries = 0;
  };

  /// `most`: between two flushes.
  FlushSchedule(const Amount& most, NodeNumber self)
      : most_(most), next_(static_cast<double>(1 + self % kPhases) / kPhases) {}

  /// Says whether a flush begins; ask only while none is under way. An idle node flushes early, so
  /// that a restart has little to apply again.
  [[nodiscard]] bool due(const Amount& now, bool is_idle) {
    const bool is_early = is_idle && now.written_bytes - last_.written_bytes >= kIdleBytesMin;
    if (!is_early && fullness(now) < next_) return false;
    last_ = now;
    next_ = 1;
    return true;
  }

 private:
  static constexpr unsigned kPhases = 3;
  static constexpr std::uint64_t kIdleBytesMin = 1u << 20;

  /// 1: a flush is due.
  [[nodiscard]] double fullness(const Amount& now) const {
    const auto share = [](std::uint64_t some, std::uint64_t all) {
      return static_cast<double>(some) / static_cast<double>(all);
    };
    return std::max({share(now.buffered_bytes, most_.buffered_bytes),
                     share(now.written_bytes - last_.written_bytes, most_.written_bytes),
                     share(now.entries - last_.entries, most_.entries)});
  }

  const Amount most_;
  Amount last_;  // when the last one began
  double next_;  // how full it may be then; the first one's tells members apart
};

}  // namespace cairn::kv
