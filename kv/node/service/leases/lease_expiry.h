// Proposes the log entries (ticks) that expire leases, locks and keys with a ttl, in the groups led
// here. A group with nothing to expire gets no tick, unless its leader is behind in applying.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "kv/engine/leases/lease_reader.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/peers/replica_set.h"
#include "kv/node/hosting/replication/raft_driver.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/service/leases/lease_branches.h"
#include "kv/node/service/write/write_pacer.h"

namespace cairn::kv {

class LeaseExpiry {
 public:
  LeaseExpiry(const Lifecycle& life, NodeRuntime& runtime, NodeStorage& storage,
              const ReplicaSet& replicas, RaftDriver& driver, LeaseBranches& branches,
              WritePacer& pacer)
      : life_(life),
        runtime_(runtime),
        storage_(storage),
        replicas_(replicas),
        driver_(driver),
        branches_(branches),
        pacer_(pacer) {}

  /// Must be called about ten times a second while busy(), and otherwise at least once a second.
  void tick();
  /// Calls `done` once all that was due at `began` has expired, after a second at most, or as soon
  /// as the log takes no ticks.
  void catch_up(Micros began, std::function<void()> done);
  /// Says whether the last tick() found timers in a group that this node leads.
  [[nodiscard]] bool busy() const { return busy_; }

  [[nodiscard]] std::uint64_t ticks() const { return ticks_; }
  /// Returns how far the oldest due timer was overdue at the last tick().
  [[nodiscard]] std::uint64_t lag_ms() const { return lag_ms_; }

 private:
  /// A batch of expiry entries (ticks) that were proposed together in one group.
  struct Round {
    std::uint64_t under_way = 0;
    Micros next_at{0};           // the earliest time for the next batch, unless there is a backlog
    std::uint64_t began_ms = 0;  // when the batch began, on the lease clock
    std::uint32_t timers = 0;    // the group's timer count at the start
    std::shared_ptr<WriteAllowance> writers;  // throttles writers while expiry falls behind
  };

  /// What is known of a group's next expiry. It holds while no entry after `applied` is applied.
  struct Search {
    raft::Index applied = 0;
    TimerSearch so_far{};
    bool runs = false;  // A step runs on another thread.
  };

  [[nodiscard]] bool needs_checkpoint(const Replica& leader, std::uint64_t now_ms);
  /// Returns a time before which nothing expires, and goes on looking for a later one.
  [[nodiscard]] std::uint64_t next_expiry_ms(const Replica& leader, std::uint64_t now_ms);
  void look_at(Replica& leader);
  void tick_ended(raft::GroupId group, bool applied);

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  NodeStorage& storage_;
  const ReplicaSet& replicas_;
  RaftDriver& driver_;
  LeaseBranches& branches_;
  WritePacer& pacer_;

  std::map<raft::GroupId, Round> rounds_;
  std::map<raft::GroupId, Search> searches_;  // never erased, since a step refers to its own
  bool busy_ = false;
  bool tick_failed_ = false;
  std::uint64_t ticks_ = 0;
  std::uint64_t lag_ms_ = 0;
};

}  // namespace cairn::kv
