// Takes the steps in other partitions that a request needs first: a lease must be bound to the
// key's partition, and that partition must have heard of a fence's token.
//
// These steps never refuse a write for its lease or its token. Its own entry does, so a repeat
// still gets its first answer.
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
#include "kv/command/command.h"
#include "kv/command/moved.h"
#include "kv/replica/fan_out.h"
#include "kv/replica/roles.h"
#include "kv/replica/routes.h"
#include "kv/service/leases/lease_calls.h"
#include "kv/service/leases/lease_service.h"
#include "kv/service/write/writes.h"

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
  /// Does the same for a command of which only these leases concern the group.
  void submit(raft::GroupId group, Command&& command, std::set<LeaseId> leases, Micros deadline,
              Callback<Answer> done);

  /// Runs `read` once all `groups` have heard of the token, and passes its result on if none of
  /// them has heard of a newer one afterwards. All three steps must go by one map.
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
  /// A partition, and a lock's token and name or, without a name, a lease. A token is known only
  /// in one epoch of the map, because a handover may remove its fence.
  using Fact = std::tuple<raft::GroupId, std::uint64_t, std::string, std::uint32_t>;

  [[nodiscard]] static std::set<LeaseId> leases_of(const Command& command);
  void bind_next(const std::shared_ptr<Job>& job);
  /// Makes the group hear of the token if that is the lock's newest. Gives the newest one seen.
  void introduce(raft::GroupId group, const Fence& fence, Micros deadline, Callback<Revision> done);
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
  std::map<Fact, Micros> known_;  // until when a step need not be taken again
};

}  // namespace cairn::kv
