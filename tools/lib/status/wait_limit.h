// How long --wait waits by default. A replica of 100 GB needs longer to catch up than anybody wants
// to wait for a cluster that is stuck, so the time counts from the last sign of progress.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "tools/lib/status/cluster_page.h"

namespace cairn::tools {

class WaitLimit {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// A limit that the user has given is fixed. Any other grows to a day at most.
  WaitLimit(Time now, std::chrono::milliseconds limit, bool is_fixed)
      : limit_(limit),
        end_(now + limit),
        latest_end_(is_fixed ? end_ : now + std::chrono::hours{24}),
        next_look_(now + kLookEvery) {}

  [[nodiscard]] bool is_over(Time now) const { return now > end_; }
  [[nodiscard]] bool wants_look(Time now) const { return now >= next_look_ && end_ < latest_end_; }
  /// Progress is a database that outgrows its former sizes during a snapshot, or a replica that is
  /// far behind and has come closer.
  void look(Time now, const ClusterPage& page);

 private:
  static constexpr std::chrono::minutes kLookEvery{1};

  const std::chrono::milliseconds limit_;
  Time end_, latest_end_, next_look_;
  std::map<std::uint64_t, std::uint64_t> largest_bytes_;                   // by node
  std::map<std::pair<std::string, std::uint64_t>, std::uint64_t> behind_;  // by group and node
};

}  // namespace cairn::tools
