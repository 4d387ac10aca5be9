// Keeps a lease's home partition and its branches in step, from feature level 5 on. The home alone
// decides when the lease ends. A branch holds the lease's keys in another partition until the home
// ends the branch. Only the event loop uses this class.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/command/lease_command.h"
#include "kv/node/peers/feature_levels.h"
#include "kv/replica/fan_out.h"
#include "kv/replica/roles.h"
#include "kv/replica/routes.h"
#include "kv/service/leases/lease_calls.h"

namespace cairn::kv {

class LeaseBranches {
 public:
  LeaseBranches(Runtime& runtime, const Routes& routes, const FeatureLevels& levels,
                LeaseCalls& calls)
      : runtime_(runtime), routes_(routes), levels_(levels), calls_(calls) {}

  /// Says whether this cluster's leases can have branches that LeaseBranches manages.
  [[nodiscard]] bool in_use() const {
    return routes_.resharding() || (routes_.partitions() > 1 && levels_.allows_spanning());
  }
  /// Says whether branches may exist. Other nodes may have learned of feature level 5 before this
  /// node, and created branches.
  [[nodiscard]] bool may_exist() const {
    return routes_.partitions() > 1 && levels_.others_may_span();
  }
  /// Reads the lease in one partition linearizably, here or on another node.
  void read(raft::GroupId group, LeaseId id, bool with_keys, Micros deadline,
            LeaseCalls::Done done);
  /// Returns the number of partitions in the newest map, which this node may not have yet.
  void count_partitions(Micros deadline, Callback<std::uint32_t> done);
  void serve_peer(std::string_view body, Micros deadline, Callback<std::string> done);

  /// Gives the lease a branch in `group`. `home` is the status that the lease's home has just
  /// reported, and `was_there` says that the branch was attached a moment ago. If the lease has
  /// ended, this ends the branch too, and fails with kLeaseNotFound.
  void attach(raft::GroupId group, const LeaseStatus& home, bool was_there, Micros deadline,
              Callback<void> done);
  /// Adds the lease's keys in `partitions` to `lease`, which was read under the map of `epoch`.
  void gather_keys(Lease lease, const std::vector<std::uint32_t>& partitions, std::uint32_t epoch,
                   Micros deadline, Callback<Lease> done);
  /// Fails with kForbidden unless the user may delete the keys of all branches.
  void may_revoke(const LeaseStatus& home, AuthStamp auth_stamp, Micros deadline,
                  Callback<void> done);
  /// Removes an ended lease's keys from all its branches, and passes the highest revision to
  /// `done`. Also removes the keys that moved to other partitions after map epoch `since`.
  void end_branches(const LeaseStatus& home, std::uint32_t since, Micros deadline,
                    Callback<Revision> done);
  /// Repeats a step of a removal until no key is left in that group. Only the first step carries
  /// the authorisation stamp, because a lease that has ended must lose all its keys.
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
  const FeatureLevels& levels_;
  LeaseCalls& calls_;
  std::deque<Place> to_maintain_;
  std::set<Place> maintaining_;  // queued or running
  bool starting_ = false;
};

}  // namespace cairn::kv
