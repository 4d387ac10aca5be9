// The clock by which leases expire, which a leader writes into its log entries (hazard K5).
//
// A new leader goes on from the last value in its log and adds only what its own boot-time clock
// has counted since, a little slowly. So lease time never runs faster than real time, whatever the
// wall clocks do. It stands still while there is no leader.
#pragma once

#include <cstdint>
#include <map>

#include "kv/command/codec/feature_level.h"
#include "kv/engine/engine.h"
#include "kv/engine/leases/lease_reader.h"
#include "kv/node/replica/member/replica.h"

namespace cairn::kv {

class LeaseTime {
 public:
  /// Reads the clock by which the group's leases expire. Requires a leader for which `engine` has
  /// applied all entries of earlier leaders.
  [[nodiscard]] std::uint64_t now_ms(const Replica& leader, const Engine& engine, Micros now) {
    const raft::GroupId group = leader.group();
    Start& start = starts_[group];
    if (start.term != leader.core().term()) {
      if (engine.level(group) < kCoordinationLevel) return 0;
      start = {leader.core().term(), engine.leases().timers(group).now_ms, now};
    }
    const auto counted = static_cast<std::uint64_t>((now - start.at).count());
    return start.lease_ms + (counted - counted / kSlowerByOneIn) / 1000;
  }

 private:
  /// Lease time runs slow by one part in this many: 500 ppm, the most that NTP speeds a clock up.
  static constexpr std::uint64_t kSlowerByOneIn = 2000;

  struct Start {
    raft::Term term = 0;
    std::uint64_t lease_ms = 0;
    Micros at{0};
  };
  std::map<raft::GroupId, Start> starts_;
};

}  // namespace cairn::kv
