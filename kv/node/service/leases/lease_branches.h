// Manages leases with keys in several partitions. The granting partition
// (the home) alone decides when a lease ends. Each other partition keeps the lease's keys under a
// local record (a branch) until the home ends that record. Only the event loop uses this class.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/command/codec/lease_command.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/replica/rpc/fan_out.h"
#include "kv/node/service/leases/lease_calls.h"

namespace cairn::kv {

class LeaseBranches {
 public:
  LeaseBranches(Runtime& runtime, const Routes& routes, LeaseCalls& calls)
      : runtime_(runtime), routes_(routes), calls_(calls) {}

  /// Says whether leases can have records in other partitions (branches) that this class manages.
  [[nodiscard]] bool in_use() const { return routes_.resharding() || routes_.partitions() > 1; }
  /// Reads the lease in one partition linearizably, here or on another node.
  void read(raft::GroupId group, LeaseId id, bool with_keys, Micros deadline,
            LeaseCalls::Done done);
  /// Returns the number of partitions in the newest map, which this node may not have yet.
  void count_partitions(Micros deadline, Callback<std::uint32_t> done);
  void serve_peer(std::string_view body, Micros deadline, Callback<std::string> done);

  /// Creates a record of the lease in `group`. `home` is the status just reported by the granting
  /// partition, and `was_there` says that the record was attached recently. If the lease has ended,
  /// this ends the record too, and fails with kLeaseNotFound.
  void attach(raft::GroupId group, const LeaseStatus& home, bool was_there, Micros deadline,
              Callback<void> done);
  /// Adds the lease's keys in `partitions` to `lease`, which was read under the map of `epoch`.
  void gather_keys(Lease lease, const std::vector<std::uint32_t>& partitions, std::uint32_t epoch,
                   Micros deadline, Callback<Lease> done);
  /// Fails with kForbidden unless the user may delete the lease's keys in all `home.branches`.
  void may_revoke(const LeaseStatus& home, AuthStamp auth_stamp, Micros deadline,
                  Callback<void> done);
  /// Removes an ended lease's keys from the partitions in `home.branches`, and from those that they
  /// moved to after map epoch `since`. Passes the highest revision to `done`.
  void end_branches(const LeaseStatus& home, std::uint32_t since, Micros deadline,
                    Callback<Revision> done);
  /// Repeats `step` until the lease has no keys left in the group. Only the first step is checked
  /// against the caller's rights, because a lease that has ended must lose all its keys.
  void remove_keys(raft::GroupId group, LeaseCommand step, Micros deadline, LeaseCalls::Done done);

  /// Queues the leases that a tick of the group has reported for maintain_next(). If the queue is
  /// full, a later tick reports them again.
  void maintain(raft::GroupId group, const std::vector<LeaseStatus>& leases);

 private:
  using Place = std::pair<raft::GroupId, LeaseId>;

  /// Runs `step` in each of `branches`, and in each partition that changed after the epoch `since`.
  void visit(std::vector<std::uint32_t> branches, std::uint32_t since, Micros deadline,
             PartitionStep<void> step, Callback<void> done, FanOut how = {});
  void register_branch(raft::GroupId group, const LeaseStatus& branch, Micros deadline,
                       const Callback<void>& done);
  void end_branch(raft::GroupId group, const LeaseStatus& home, Micros deadline,
                  const Callback<void>& done);
  void maintain_next();

  Runtime& runtime_;
  const Routes& routes_;
  LeaseCalls& calls_;
  std::deque<Place> to_maintain_;
  std::set<Place> maintaining_;  // queued or running
  bool starting_ = false;
};

}  // namespace cairn::kv
