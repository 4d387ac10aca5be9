// Delays the steps of a handover while a database has a flush or merge backlog, so that the rest of
// its write buffer is left to the clients. Does no I/O.
#pragma once

#include <chrono>
#include <optional>

#include "kv/node/hosting/peers/disk_load.h"

namespace cairn::kv {

class BacklogPace {
 public:
  using Time = std::chrono::microseconds;
  static constexpr Time kLookEvery = std::chrono::milliseconds{20};

  /// Says whether the next step has to wait. Clients or one slow disk may keep a backlog up for
  /// ever, so a step is let through now and then.
  [[nodiscard]] bool holds_back(DiskLoad::Backlog worst, Time now) {
    if (!held_since_) held_since_ = now;
    const Time longest = worst == DiskLoad::Backlog::kFlushing  ? kHeldByFlushMax
                         : worst == DiskLoad::Backlog::kMerging ? kHeldByMergeMax
                                                                : Time{0};
    if (now - *held_since_ < longest) return true;
    held_since_.reset();
    return false;
  }

 private:
  static constexpr Time kHeldByMergeMax = std::chrono::seconds{1};
  static constexpr Time kHeldByFlushMax = std::chrono::seconds{30};

  std::optional<Time> held_since_;
};

}  // namespace cairn::kv
