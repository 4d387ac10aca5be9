// Answers the requests about locks that have passed the gate, and looks after those that wait.
//
// A lock's queue is in the partition's log. The node that a waiter has asked keeps the waiter's
// place alive, so the place lapses when that node dies. A waiter has one command in flight at a
// time, so its command to leave is never overtaken by its own command to acquire.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <stop_token>

#include "cairn/kv/lease.h"
#include "kv/command/codec/lease_command.h"
#include "kv/node/hosting/runtime/node_runtime.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "kv/node/replica/routing/map_waits.h"
#include "kv/node/replica/routing/routes.h"
#include "kv/node/service/leases/lease_calls.h"
#include "kv/node/service/leases/lock_waiters.h"

namespace cairn::kv {

class LockService {
 public:
  static constexpr std::size_t kCallsMax = 65'536;

  LockService(NodeRuntime& runtime, Ticker& ticker, const Routes& routes, MapWaits& map_waits,
              LeaseCalls& calls, LockWaiters& watch)
      : runtime_(runtime),
        ticker_(ticker),
        routes_(routes),
        map_waits_(map_waits),
        calls_(calls),
        watch_(watch) {}

  /// `relayed` says that a peer inspects the lock, so only this node's replica may answer.
  void answer(LockRequest&& request, Callback<LockState>&& done, bool relayed = false,
              AuthStamp auth_stamp = {});
  void end_all(const Error& error);
  [[nodiscard]] std::size_t waiting() const { return open_.size(); }
  [[nodiscard]] std::uint64_t refused() const { return refused_; }

 private:
  using CallId = std::uint64_t;
  /// A pending request to acquire or inspect a lock.
  struct Call {
    LockRequest request;
    Callback<LockState> done;
    raft::GroupId group = 0;  // the group of the call's last step
    Claim claim;
    AuthStamp auth_stamp;
    Micros wait_until{0};
    Micros placed_at{0};  // when the partition last confirmed its place in the queue
    bool relayed = false;
    bool queued = false;
    bool commands = false;  // Its command to acquire or to leave is in flight.
    bool asleep = false;    // no command or read of the call is in flight
    std::optional<std::stop_callback<std::function<void()>>> on_stop;
  };

  /// Renews the lock, but refuses if the request's ttl or value differs from the grant's.
  void renew_if_unchanged(LockRequest&& request, AuthStamp auth_stamp, Callback<LockState>&& done);
  void as_holder(LockRequest&& request, AuthStamp auth_stamp, Callback<LockState>&& done);
  void inspect(CallId id);
  void inspected(CallId id, Result<LockState> state);
  void acquire(CallId id);
  void acquire_answered(CallId id, const Result<LeaseReport>& report);
  /// Says whether this node has failed to renew the waiter's entry in the lock's queue for so long
  /// that the client should try another node.
  [[nodiscard]] bool is_cut_off(const Call& call) const;
  void await_grant(CallId id, const LeaseReport& report);
  void leave(CallId id);
  /// Takes the next step of a waiting call that has no command or read in flight.
  void resume(CallId id);
  void finish(CallId id, Result<LockState> result);
  /// Returns null if the call has ended.
  [[nodiscard]] Call* find(CallId id);

  NodeRuntime& runtime_;
  Ticker& ticker_;
  const Routes& routes_;
  MapWaits& map_waits_;
  LeaseCalls& calls_;
  LockWaiters& watch_;

  std::map<CallId, Call> open_;
  CallId last_id_ = 0;
  std::uint64_t refused_ = 0;
};

}  // namespace cairn::kv
