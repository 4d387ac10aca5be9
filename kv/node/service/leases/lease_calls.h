// Sends commands to a partition's table of leases and locks, and reads that table.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "cairn/kv/item.h"
#include "kv/cluster/membership.h"
#include "kv/command/codec/lease_command.h"
#include "kv/node/hosting/disk/node_storage.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/replica/member/lifecycle.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/read/reads.h"
#include "kv/node/service/write/writes.h"

namespace cairn::kv {

inline constexpr std::size_t kLeaseKeysShown = 10'000;

class LeaseCalls {
 public:
  using Done = Callback<LeaseReport>;

  LeaseCalls(const Lifecycle& life, NodeRuntime& runtime, const Membership& membership,
             NodeStorage& storage, Reads& reads, Writes& writes)
      : life_(life),
        runtime_(runtime),
        membership_(membership),
        storage_(storage),
        reads_(reads),
        writes_(writes) {}

  /// Returns an error if no command may be sent now. Later steps of a request need this check,
  /// because the gate has checked only the first step.
  [[nodiscard]] std::optional<Error> refuse_now() const {
    return refuse_changes(life_, membership_);
  }
  /// Submits the command to the group's leader, local or remote. If the command is about a lease,
  /// the report that reaches `done` is sure to contain that lease.
  void send(raft::GroupId group, const LeaseCommand& command, Micros deadline, Done done,
            std::string idempotency_key = {});

  [[nodiscard]] Reads& reads() { return reads_; }
  /// read_lease() and read_lock() read this node's replica, linearizably.
  void read_lease(raft::GroupId group, LeaseId id, Micros deadline, Done done,
                  bool with_keys = true);
  void read_lock(raft::GroupId group, std::string name, Micros deadline, Done done);
  /// Reads the current partition count from the local replica of the metadata group, linearizably.
  void count_partitions(Micros deadline, Callback<std::uint32_t> done);
  [[nodiscard]] std::uint32_t founding_partitions() const {
    return membership_.record().partitions();
  }

  /// Calls `done` after `time`, or with an error when the node stops.
  void pause(Micros time, Callback<void> done);

 private:
  struct Pause {
    Callback<void> done;
  };

  /// Reads the lease with its keys. It first waits for the transactions that were prepared by the
  /// revision `begun` and may change those keys, because they may have been answered already.
  void read_keys(raft::GroupId group, LeaseId id, Revision begun, Micros deadline,
                 const Done& done);

  const Lifecycle& life_;
  NodeRuntime& runtime_;
  const Membership& membership_;
  NodeStorage& storage_;
  Reads& reads_;
  Writes& writes_;
  Waiters<Pause> pauses_{runtime_.waits(), WaitStage::kLeasePause, kNoWaitBound, AtStall::kWaits,
                         nullptr};
};

/// The refusal of every request about a lease that has ended.
[[nodiscard]] Error lease_not_found();

}  // namespace cairn::kv
