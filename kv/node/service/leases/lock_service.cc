#include "kv/node/service/leases/lock_service.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <variant>

#include "kv/command/codec/moved.h"
#include "kv/command/types/invariant.h"
#include "kv/engine/storage/common/hash.h"
#include "kv/node/replica/rpc/errors.h"

namespace cairn::kv {
namespace {

/// A long poll on a lock repeats its quorum read this often: an isolated replica sees no change.
constexpr std::chrono::seconds kInspectAgainAfter{2};
constexpr Micros kAcquireAgainAfter = std::chrono::milliseconds{100};

LockState state_of(const std::string& name, const LeaseReport& report, bool granted = false) {
  LockState state = lock_state_of(name, report.lock);
  state.granted = granted;
  state.revision = report.revision;
  state.replayed = report.replayed;
  return state;
}

/// Says whether the claim holds the lock, and cancelling another attempt cannot release it.
bool is_granted(const Claim& claim, const LeaseReport& report) {
  const std::optional<Claim>& holder = report.lock.holder;
  return holder && holder->ticket == claim.ticket &&
         (holder->attempt == claim.attempt || holder->retried);
}

bool has_own_ttl(const LockRequest& request) {
  return request.ttl != LockRequest().ttl && request.ttl.count() != 0;
}

Error wait_cancelled(Committed committed) {
  return {Errc::kCancelled, "the wait for the lock was cancelled", committed};
}

/// Returns the error for a waiter whose place in the queue this node cannot renew. The outcome is
/// unknown, because the lock may still be granted before that place expires.
Error waiter_cut_off() {
  Error error = no_leader(
      "this node cannot keep the place in the lock's queue: wait at another node, with the same "
      "idempotency key");
  error.committed = Committed::kUnknown;
  return error;
}

}  // namespace

void LockService::answer(LockRequest&& request, Callback<LockState>&& done, bool relayed,
                         AuthStamp auth_stamp) {
  using Action = LockRequest::Action;
  if (request.action == Action::kRenew && (has_own_ttl(request) || !request.value.empty()))
    return renew_if_unchanged(std::move(request), auth_stamp, std::move(done));
  if (request.action == Action::kRenew || request.action == Action::kRelease)
    return as_holder(std::move(request), auth_stamp, std::move(done));
  if (relayed && (request.wait.count() < 0 || request.wait > kInspectAgainAfter))
    request.wait = kInspectAgainAfter;
  if (request.stop.stop_requested()) return done(wait_cancelled(Committed::kNo));
  if (open_.size() >= kCallsMax) {
    ++refused_;
    return done(overloaded("too many requests wait for locks on this node"));
  }
  const CallId id = ++last_id_;
  Call& call = open_[id];
  call.wait_until = runtime_.now() + request.wait;
  call.relayed = relayed;
  call.auth_stamp = auth_stamp;
  call.request = std::move(request);
  call.done = std::move(done);
  if (call.request.stop.stop_possible())
    call.on_stop.emplace(call.request.stop, runtime_.back_home([this, id] { resume(id); }));
  if (call.request.action == Action::kInspect) return inspect(id);
  const std::string& key = call.request.idempotency_key;
  const std::uint64_t attempt = runtime_.random();
  call.claim = {.ticket = key.empty() ? attempt : hash128(key).low ^ auth_stamp.principal,
                .attempt = attempt,
                .ttl_ms = static_cast<std::uint32_t>(call.request.ttl.count()),
                .value = std::move(call.request.value)};
  acquire(id);
}

void LockService::renew_if_unchanged(LockRequest&& request, AuthStamp auth_stamp,
                                     Callback<LockState>&& done) {
  LockRequest look{.name = request.name, .timeout = request.timeout};
  const Micros deadline = ticker_.deadline_of(request.timeout);
  auto looked = [this, request = std::move(request), auth_stamp, deadline,
                 done = std::move(done)](const Result<LockState>& lock) mutable {
    if (!lock) return done(lock.error());
    const bool differs = (has_own_ttl(request) && request.ttl != lock->ttl) ||
                         (!request.value.empty() && request.value != lock->value);
    if (lock->held && lock->token == request.token && differs)
      return done(Error(Errc::kBadRequest,
                        "a renewal keeps the ttl and the value of the grant: to change them, "
                        "release the lock and acquire it again"));
    request.timeout = std::max<Micros>(deadline - runtime_.now(), std::chrono::milliseconds{1});
    as_holder(std::move(request), auth_stamp, std::move(done));
  };
  answer(std::move(look), std::move(looked), false);
}

void LockService::as_holder(LockRequest&& request, AuthStamp auth_stamp,
                            Callback<LockState>&& done) {
  const bool renews = request.action == LockRequest::Action::kRenew;
  const LeaseCommand command{
      .kind = renews ? LeaseCommand::Kind::kRenewLock : LeaseCommand::Kind::kRelease,
      .revision = request.token,
      .name = request.name,
      .auth_stamp = auth_stamp};
  auto answered = [renews, name = request.name,
                   done = std::move(done)](Result<LeaseReport> report) {
    if (!report) return done(std::move(report).error());
    done(state_of(name, *report, renews));
  };
  // A renewal has no idempotency key: a replayed answer would promise time that was not added.
  calls_.send(routes_.group_of(request.name), command, ticker_.deadline_of(request.timeout),
              std::move(answered), renews ? std::string() : std::move(request.idempotency_key));
}

void LockService::inspect(CallId id) {
  Call& call = open_.at(id);
  call.group = routes_.group_of(call.request.name);
  const LockRequest look{.name = call.request.name};
  const Micros deadline = ticker_.deadline_of(call.request.timeout);
  const auto here = [this, deadline, group = call.group](const LockRequest& asked,
                                                         Callback<LockState> answer) {
    calls_.read_lock(
        group, asked.name, deadline,
        [name = asked.name, answer = std::move(answer)](const Result<LeaseReport>& report) {
          report ? answer(state_of(name, *report)) : answer(report.error());
        });
  };
  const Callback<LockState> done = std::bind_front(&LockService::inspected, this, id);
  if (!call.relayed) return calls_.reads().ask_partition({call.group, deadline}, look, here, done);
  if (calls_.reads().reads_here(call.group)) return here(look, done);
  // The peer's map may have the lock in another group than this node's.
  const bool may_move = routes_.resharding() || routes_.epoch() != PartitionMap::kFoundingEpoch;
  finish(id, may_move ? keys_moved() : no_leader());
}

void LockService::inspected(CallId id, Result<LockState> state) {
  Call* const call = find(id);
  if (call == nullptr) return;
  const Micros now = runtime_.now();
  if (!state || state->token != call->request.token || now >= call->wait_until)
    return finish(id, std::move(state));
  if (call->request.stop.stop_requested()) return finish(id, wait_cancelled(Committed::kNo));
  call->asleep = true;
  watch_.await(call->group, state->name,
               {.token = state->token,
                .seen = state->revision,
                .wake = [this, id](const LeaseReport*) { resume(id); }},
               std::min(call->wait_until, now + kInspectAgainAfter));
}

void LockService::acquire(CallId id) {
  Call& call = open_.at(id);
  CAIRN_INVARIANT(!call.commands, "a waiter for a lock has one command in flight");
  call.commands = true;
  call.group = routes_.group_of(call.request.name);
  const LeaseCommand command{.kind = LeaseCommand::Kind::kAcquire,
                             .flag = call.request.wait.count() > 0,
                             .name = call.request.name,
                             .claim = call.claim,
                             .auth_stamp = call.auth_stamp};
  calls_.send(call.group, command, ticker_.deadline_of(call.request.timeout),
              [this, id](const Result<LeaseReport>& report) { acquire_answered(id, report); });
}

void LockService::acquire_answered(CallId id, const Result<LeaseReport>& report) {
  Call* const call = find(id);
  if (call == nullptr) return;
  call->commands = false;
  if (!report) {
    const Errc code = report.error().code;
    if (!call->queued || code == Errc::kIdempotencyMismatch || code == Errc::kForbidden)
      return finish(id, report.error());
    if (!is_moved(report) && is_cut_off(*call)) return finish(id, waiter_cut_off());
    // Retry. The lease clock stops without a leader, so the queue entry may outlast the outage.
    call->asleep = true;
    if (is_moved(report)) return map_waits_.wait([this, id](bool /*again*/) { resume(id); });
    return runtime_.after(kAcquireAgainAfter, [this, id] { resume(id); });
  }
  if (call->request.stop.stop_requested()) return leave(id);
  const bool granted = is_granted(call->claim, *report);
  if (granted || call->request.wait.count() == 0) {
    LockState state = state_of(call->request.name, *report, granted);
    state.replayed = granted && !call->queued && state.token != report->revision;
    return finish(id, std::move(state));
  }
  call->queued = true;
  call->placed_at = runtime_.now();
  await_grant(id, *report);
}

/// A waiter counts as cut off after twice the request's timeout or twice the node's default
/// timeout, whichever is longer, because an ordinary election must not end a wait.
bool LockService::is_cut_off(const Call& call) const {
  const auto usual = runtime_.options().timeout;
  return runtime_.now() - call.placed_at >=
         2 * std::max<Micros>(call.request.timeout.or_else(usual), usual);
}

void LockService::await_grant(CallId id, const LeaseReport& report) {
  Call& call = open_.at(id);
  call.asleep = true;
  const auto wake = [this, id](const LeaseReport* changed) {
    const Call* const woken = find(id);
    if (woken != nullptr && woken->asleep && changed != nullptr &&
        is_granted(woken->claim, *changed) && !woken->request.stop.stop_requested())
      return finish(id, state_of(woken->request.name, *changed, true));
    resume(id);
  };
  const std::chrono::milliseconds refresh(std::min(call.claim.ttl_ms, kPlaceLifeMs) / 3);
  const std::string name = call.request.name;
  watch_.await(call.group, name, {report.lock.token, report.revision, call.claim.ticket, wake},
               std::min(call.wait_until, runtime_.now() + refresh));
}

void LockService::resume(CallId id) {
  Call* const call = find(id);
  if (call == nullptr || !std::exchange(call->asleep, false)) return;
  const bool stopped = call->request.stop.stop_requested();
  if (call->request.action == LockRequest::Action::kInspect)
    return stopped ? finish(id, wait_cancelled(Committed::kNo)) : inspect(id);
  if (stopped || runtime_.now() >= call->wait_until) return leave(id);
  acquire(id);
}

void LockService::leave(CallId id) {
  Call& call = open_.at(id);
  CAIRN_INVARIANT(!call.commands, "a waiter for a lock has one command in flight");
  call.commands = true;
  const bool stopped = call.request.stop.stop_requested();
  const LeaseCommand command{.kind = LeaseCommand::Kind::kLeave,
                             .flag = stopped,
                             .name = call.request.name,
                             .claim = {.ticket = call.claim.ticket, .attempt = call.claim.attempt}};
  const Micros deadline = ticker_.deadline_of(call.request.timeout);
  const auto send = [this, command, deadline](LeaseCalls::Done sent) {
    calls_.send(routes_.group_of(command.name), command, deadline, std::move(sent));
  };
  const auto left = [this, id, stopped](const Result<LeaseReport>& report) {
    Call* const leaver = find(id);
    if (leaver == nullptr) return;
    leaver->commands = false;
    const bool granted = report && is_granted(leaver->claim, *report);
    if (stopped)
      return finish(id, wait_cancelled(report && !granted ? Committed::kNo : Committed::kUnknown));
    if (!report)
      return finish(id, Error(Errc::kOutcomeUnknown,
                              "the wait is over, and the lock's partition did not answer: " +
                                  report.error().detail,
                              Committed::kUnknown));
    if (granted && leaver->request.stop.stop_requested()) return leave(id);
    finish(id, state_of(leaver->request.name, *report, granted));
  };
  map_waits_.repeat<LeaseReport>(deadline, send, left);
}

void LockService::finish(CallId id, Result<LockState> result) {
  const Callback<LockState> done = std::move(open_.at(id).done);
  open_.erase(id);
  done(std::move(result));
}

LockService::Call* LockService::find(CallId id) {
  const auto found = open_.find(id);
  return found == open_.end() ? nullptr : &found->second;
}

void LockService::end_all(const Error& error) {
  while (!open_.empty()) {
    const auto& [id, call] = *open_.begin();
    // An acquisition's outcome is unknown: the lock may be granted before its queue entry expires.
    const bool acquires = call.request.action == LockRequest::Action::kAcquire;
    finish(id, acquires ? Error(Errc::kOutcomeUnknown, error.detail, Committed::kUnknown) : error);
  }
}

}  // namespace cairn::kv
