// Gathers the keep-alives for each partition, so that many share one log entry. Each is answered
// only when its entry has been applied.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <vector>

#include "kv/command/lease_command.h"
#include "kv/node/lease_calls.h"
#include "kv/replica/roles.h"

namespace cairn::kv {

class KeepAlives {
 public:
  struct Renewed {
    LeaseStanding lease;
    Revision revision = 0;
  };
  struct Counters {
    std::uint64_t renewals = 0, entries = 0, refused = 0;
  };

  KeepAlives(Runtime& runtime, LeaseCalls& calls) : runtime_(runtime), calls_(calls) {}

  /// Fails with kLeaseNotFound if the lease has ended.
  void renew(raft::GroupId group, const Renewal& renewal, Micros deadline, Callback<Renewed> done);
  /// Ends what is past its deadline.
  void tick();
  void end_all(const Error& error);
  [[nodiscard]] const Counters& counters() const { return counters_; }

 private:
  struct Call {
    Renewal renewal;
    Micros deadline{0};
    Callback<Renewed> done;  // null once it has ended
  };
  struct Queue {
    std::deque<Call> gathered;
    std::vector<Call> sent;
    Micros sent_deadline{0};
    bool busy = false;  // an entry is under way, or the pause after one is not over
  };

  void send(raft::GroupId group);
  void answered(raft::GroupId group, const Result<LeaseReport>& report);
  void pause(raft::GroupId group, Micros time);

  Runtime& runtime_;
  LeaseCalls& calls_;
  std::map<raft::GroupId, Queue> queues_;
  Counters counters_;
};

}  // namespace cairn::kv
