// Takes the steps in other partitions that a request needs first: a lease must be bound to the
// key's partition, and that partition must have heard of the newest token of a fence's lock.
//
// These steps never refuse a write for its lease or its token. The write's own log entry does that,
// so a repeated write still gets its first answer.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "cairn/kv/item.h"
#include "kv/command/codec/command.h"
#include "kv/command/codec/footprint.h"
#include "kv/command/codec/moved.h"
#include "kv/node/replica/member/roles.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/replica/rpc/fan_out.h"
#include "kv/node/service/leases/lease_calls.h"
#include "kv/node/service/leases/lease_service.h"
#include "kv/node/service/write/writes.h"

namespace cairn::kv {

class Prerequisites {
 public:
  Prerequisites(Runtime& runtime, const Routes& routes, Writes& writes, LeaseCalls& calls,
                LeaseService& leases)
      : runtime_(runtime), routes_(routes), writes_(writes), calls_(calls), leases_(leases) {}

  /// Does what Writes::submit() does, after the steps that the command needs.
  void submit_whole(raft::GroupId group, Command&& command, Micros deadline,
                    Callback<Answer> done) {
    std::set<LeaseId> leases = leases_of(command);
    submit(group, std::move(command), std::move(leases), deadline, std::move(done));
  }
  /// Like submit_whole(), but binds only `leases`: those of the command that concern `group`.
  void submit(raft::GroupId group, Command&& command, std::set<LeaseId> leases, Micros deadline,
              Callback<Answer> done);

  /// Runs `read` once all `groups` know the fencing token, and passes the result on if no group
  /// knows a newer token afterwards. Fails with keys_moved() if the partition map changes
  /// meanwhile.
  template <class T>
  void fenced(const SelectGroups& groups, const Fence& fence, Micros deadline,
              std::function<void(Callback<T>)> read, Callback<T> done) {
    done = [this, epoch = routes_.epoch(), done = std::move(done)](Result<T> result) {
      routes_.epoch() == epoch ? done(std::move(result)) : done(keys_moved());
    };
    check_all(groups, fence, deadline, true, [=, this](const Result<void>& heard) {
      if (!heard) return done(heard.error());
      read([=, this](Result<T> result) {
        if (!result) return done(std::move(result));
        const auto kept = std::make_shared<Result<T>>(std::move(result));
        check_all(groups, fence, deadline, false, [kept, done](const Result<void>& newest) {
          newest ? done(std::move(*kept)) : done(newest.error());
        });
      });
    });
  }

 private:
  struct Job;
  /// A completed step: (group, fencing token, lock name, map epoch) for a token that the group
  /// knows, or (group, lease id, "", 0) for a bound lease. A token counts as known only in that
  /// epoch, because a handover may remove its fence.
  using Fact = std::tuple<raft::GroupId, std::uint64_t, std::string, std::uint32_t>;

  void bind_next(const std::shared_ptr<Job>& job);
  /// Tells the group of the lock's newest token, unless that is older than the fence's. `done` gets
  /// the newest token that was seen.
  void introduce(raft::GroupId group, const Fence& fence, Micros deadline, Callback<Revision> done);
  /// Asks the lock's own partition for its newest token, which is 0 once it has forgotten the lock.
  void find_newest(const Fence& fence, Micros deadline, Callback<Revision> done);
  void pass_on(raft::GroupId group, const Fence& fence, Micros deadline, Callback<Revision> done);
  void tell(raft::GroupId group, const Fence& fence, std::uint64_t until_ms, Micros deadline,
            LeaseCalls::Done done);
  void check_all(const SelectGroups& groups, const Fence& fence, Micros deadline, bool introduces,
                 Callback<void> done);

  [[nodiscard]] bool is_known(const Fact& fact) const;
  void note(Fact fact);

  Runtime& runtime_;
  const Routes& routes_;
  Writes& writes_;
  LeaseCalls& calls_;
  LeaseService& leases_;
  std::map<Fact, Micros> known_;  // completed steps, each with its expiry time
};

}  // namespace cairn::kv
