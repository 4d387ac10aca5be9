// Answers the requests about leases that have passed the gate.
//
// A lease lives in its home, the partition that granted it, and has a branch wherever else it has
// keys (lease_branches.h). A branch that was made below feature level 5 has a timer of its own, so
// a keep-alive renews both home and branch.
#pragma once

#include "cairn/kv/lease.h"
#include "kv/command/codec/lease_command.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/leases/keep_alives.h"
#include "kv/node/service/leases/lease_branches.h"
#include "kv/node/service/leases/lease_calls.h"

namespace cairn::kv {

class LeaseService {
 public:
  LeaseService(Runtime& runtime, Ticker& ticker, const Routes& routes, LeaseCalls& calls,
               KeepAlives& keep_alives, LeaseBranches& branches)
      : runtime_(runtime),
        ticker_(ticker),
        routes_(routes),
        calls_(calls),
        keep_alives_(keep_alives),
        branches_(branches) {}

  void answer(LeaseRequest&& request, Callback<Lease>&& done, AuthStamp auth_stamp = {});
  /// Inspects the lease in the local replica of `group`, which granted it or has a record of it.
  void inspect_here(raft::GroupId group, LeaseId id, Micros deadline, Callback<Lease> done);
  /// Lets keys in `group` use a lease that another partition granted. `was_bound` says that the
  /// lease was bound recently.
  void bind(raft::GroupId group, LeaseId id, bool was_bound, Micros deadline, Callback<void> done);

 private:
  [[nodiscard]] raft::GroupId home_group(LeaseId id) const;
  /// Wraps `done` to turn "not found" into keys_moved() if this node's partition map and the newest
  /// map disagree on which partition owns the lease.
  template <class T>
  void confirm_absence(LeaseId id, Micros deadline, Callback<T>& done);
  void grant(LeaseRequest&& request, AuthStamp auth_stamp, Micros deadline, Callback<Lease>&& done);
  void keep_alive(LeaseId id, Micros deadline, Callback<Lease>&& done);
  /// Renews the lease, but refuses if `ttl` differs from the lease's ttl.
  void keep_alive_for(LeaseId id, std::chrono::milliseconds ttl, Micros deadline,
                      Callback<Lease>&& done);
  void inspect(raft::GroupId group, LeaseId id, Micros deadline, Callback<Lease> done);
  void revoke(LeaseRequest&& request, AuthStamp auth_stamp, Micros deadline,
              Callback<Lease>&& done);
  /// Revokes the lease, except in the branches that LeaseBranches manages. `done` gets the first
  /// step's report, with the last step's revision.
  void revoke_at_home(LeaseRequest&& request, AuthStamp auth_stamp, Micros deadline,
                      LeaseCalls::Done&& done);
  /// Ends a revoked lease in the other partitions that have its keys. `before` is its status in the
  /// granting partition before the revocation, and `epoch` is the map's epoch at that time.
  void revoke_branches(const LeaseStatus& before, std::uint32_t epoch, Lease revoked,
                       Micros deadline, const Callback<Lease>& done);
  /// Goes on with a revocation in one partition until no key is left there.
  void remove_keys(raft::GroupId group, LeaseId id, Micros deadline, LeaseCalls::Done done,
                   AuthStamp auth_stamp = {});

  Runtime& runtime_;
  Ticker& ticker_;
  const Routes& routes_;
  LeaseCalls& calls_;
  KeepAlives& keep_alives_;
  LeaseBranches& branches_;
};

}  // namespace cairn::kv
