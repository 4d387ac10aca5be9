// Batches keep-alives, so that those of one partition share a log entry, and the entries of all
// partitions share a sync. A keep-alive is answered only when its entry has been applied.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "kv/command/codec/lease_command.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/service/leases/lease_calls.h"

namespace cairn::kv {

class KeepAlives {
 public:
  struct Renewed {
    LeaseStatus lease;
    Revision revision = 0;
  };
  struct Counters {
    std::uint64_t renewals = 0, entries = 0, refused = 0;
  };

  KeepAlives(NodeRuntime& runtime, const Leaders& leaders, LeaseCalls& calls)
      : runtime_(runtime), leaders_(leaders), calls_(calls) {}

  /// Queues a renewal for the group's next batch. Fails with kLeaseNotFound if the lease has ended.
  void renew(raft::GroupId group, const Renewal& renewal, Micros deadline, Callback<Renewed> done);
  /// Fails the calls that are past their deadline.
  void tick();
  void end_all(const Error& error);
  [[nodiscard]] const Counters& counters() const { return counters_; }

 private:
  struct Call {
    Renewal renewal;
    Micros deadline{0};
    Callback<Renewed> done;  // null once the call has been answered
  };
  struct Queue {
    std::deque<Call> gathered;
    std::vector<Call> sent;
    Micros sent_deadline{0};
    bool busy = false;     // an entry is in flight, or has just failed
    bool hurried = false;  // a queued call cannot wait for the next batch
  };

  /// Sends the queued keep-alives of all partitions, and begins the next pause.
  void begin_round();
  void send(raft::GroupId group);
  void answered(raft::GroupId group, const Result<LeaseReport>& report);
  void go_on(raft::GroupId group);
  void go_on_after(Micros time, raft::GroupId group);

  NodeRuntime& runtime_;
  const Leaders& leaders_;
  LeaseCalls& calls_;
  std::map<raft::GroupId, Queue> queues_;
  std::optional<Micros> pause_ends_;
  Counters counters_;
};

}  // namespace cairn::kv
