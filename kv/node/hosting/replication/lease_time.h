// The clock by which leases expire, which a leader writes into its log entries (hazard K5).
//
// A new leader goes on from the last value in its log and adds only what its own boot-time clock
// has counted since, a little slowly. So lease time never runs faster than real time, whatever the
// wall clocks do. It stands still while there is no leader.
//
// The exception is a store that nobody outside can reach. It also adds the time since its last
// entry, by the wall clock, so that its keys expire although it is seldom open.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "kv/engine/engine.h"
#include "kv/engine/leases/lease_reader.h"
#include "kv/node/hosting/runtime/lease_pace.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/replica.h"

namespace cairn::kv {

class LeaseTime {
 public:
  explicit LeaseTime(const NodeRuntime& runtime) : runtime_(runtime) {}

  /// Learns from which date closed time counts. It blocks, so it is called before the node serves.
  void recall(std::uint64_t cluster_id);
  /// Reads the clock by which the group's leases expire. Requires a leader for which `engine` has
  /// applied all entries of earlier leaders.
  [[nodiscard]] std::uint64_t now_ms(const Replica& leader, const Engine& engine);
  /// Returns the lease time at which the group would go on if the node were restarted now.
  [[nodiscard]] std::uint64_t after_restart_ms(raft::GroupId group, const Engine& engine) const;
  /// Returns a warning if closed time does not count, because the store has seen a later date.
  [[nodiscard]] std::optional<std::string> date_warning(Revision highest) const;

 private:
  struct Start {
    raft::Term term = 0;
    std::uint64_t lease_ms = 0;
    Micros at{0};
  };

  const NodeRuntime& runtime_;
  std::map<raft::GroupId, Start> starts_;
  std::optional<std::uint64_t> counted_since_ms_;  // empty if closed time does not count
};

}  // namespace cairn::kv
