// Takes one request through admission control (the Gate) to its service, and returns the answer.
//
// The gate checks an outside caller against this node's copy of the rights, which may be stale. So
// a refusal is final only after a partition has confirmed the copy, and a success only after the
// request's PolicyCheck (kv/command/requests/traits.h). If the copy proves stale, it catches up and
// the request is checked again.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "kv/command/codec/auth_stamp.h"
#include "kv/node/access/filters.h"
#include "kv/node/access/needs.h"
#include "kv/node/access/rights.h"
#include "kv/node/access/sizes.h"
#include "kv/node/replica/rpc/errors.h"
#include "kv/node/service/node_calls.h"
#include "kv/node/service/routed_call.h"
#include "kv/node/service/services.h"

namespace cairn::kv {

/// Shows a request to the observers, and wraps `done` so that they also see its result. Returns
/// their refusal, if any.
template <class T>
[[nodiscard]] std::optional<Error> show_to_observers(Gate& gate, const Intent& what,
                                                     const Caller& who, Callback<T>& done) {
  if (!gate.is_observed(who)) return std::nullopt;
  RequestObserver::Verdict verdict = gate.announce(what, who);
  if (verdict.after) {
    done = [after = std::move(verdict.after), inner = std::move(done)](Result<T>&& result) {
      tell_departure(after, result);
      inner(std::move(result));
    };
  }
  return std::move(verdict.refusal);
}

/// Sets the timeout of a call that has not begun to the time left until `deadline`. Any time that
/// the call asks to wait for a lock or for events is additional.
template <class Call>
void allow_until(Call& call, Micros deadline, Micros now) {
  call.allow(call.wait_left(), std::max<Micros>(deadline - now, std::chrono::milliseconds{1}));
}

/// The request of an outside caller, kept alive by the callback of its next step. It lives on the
/// heap, because moving a call from step to step costs more than the allocation.
template <class Call>
class AuthorizedCall : public std::enable_shared_from_this<AuthorizedCall<Call>> {
 public:
  using Value = typename Call::Value;

  AuthorizedCall(Services& parts, Call&& call, Caller&& who, Callback<Value>&& done)
      : parts_(parts),
        call_(std::move(call)),
        who_(std::move(who)),
        done_(std::move(done)),
        policy_check_(call_.policy_check()),
        begun_(parts.runtime.now()),
        timeout_(call_.intent().timeout.or_else(parts.runtime.options().timeout)) {}

  void arrive() {
    if (policy_check_ == PolicyCheck::kBefore || is_identity_in_doubt())
      return confirm_then(&AuthorizedCall::announce);
    announce();
  }

 private:
  [[nodiscard]] Rights& rights() const { return parts_.access.rights; }
  [[nodiscard]] PolicyCopy& copy() const { return parts_.access.copy; }

  /// Says whether the copy of the rights may be too old to identify the caller. A user, a token or
  /// access control itself may be newer than the copy.
  [[nodiscard]] bool is_identity_in_doubt() const {
    const bool first_token =
        who_.login && !who_.login->principal && !who_.login->credentials.token.empty();
    const AuthStatus status = rights().principal_of(who_)->status;
    if (status == AuthStatus::kUnrestricted) return first_token;
    return status != AuthStatus::kUser && status != AuthStatus::kRevoked;
  }
  [[nodiscard]] bool shows_credentials() const {
    return who_.login && !(who_.login->credentials.token.empty() &&
                           who_.login->credentials.certificate_name.empty());
  }

  void confirm_then(void (AuthorizedCall::*step)()) {
    confirmed_ = true;
    copy().confirm([self = this->shared_from_this(), step] { ((*self).*step)(); });
  }

  void announce() {
    if (auto refused = show_to_observers(parts_.gate, call_.intent(), who_, done_))
      return done_(std::move(*refused));
    admit();
  }

  void admit() {
    const Intent what = call_.intent();
    std::optional<Error> refused = parts_.gate.admit(what, who_);
    if (!refused) return parts_.named_revisions.accepts(what, who_) ? run() : await_named(what);
    if (refused->code == Errc::kForbidden && !confirmed_)
      return confirm_then(&AuthorizedCall::admit);
    refuse(std::move(*refused));
  }

  void await_named(const Intent& what) {
    const Micros until = deadline() - call_.wait_left();
    parts_.named_revisions.await(
        what, who_, until, [self = this->shared_from_this(), until](const Result<void>& known) {
          if (!known) return self->done_(known.error());
          allow_until(self->call_, until, self->parts_.runtime.now());
          self->admit();
        });
  }

  void refuse(Error error) {
    rights().count(error, who_);
    done_(std::move(error));
  }

  void run() {
    judged_ = rights().principal_of(who_);
    // Keep this object alive: the answer may come during the call below, drop the callback, and
    // have the request checked again.
    const auto alive = this->shared_from_this();
    const TraceContext::Working resumed(parts_.runtime.trace(), trace_);
    const AuthContext pass{who_, auth_stamp_of(*judged_),
                           judged_->unrestricted() ? nullptr : judged_};
    Callback<Value> answer = [alive](Result<Value>&& result) {
      alive->answered(std::move(result));
    };
    // Run a call without credentials in place, without copying it. It is never retried, since its
    // caller cannot become a user.
    if (!shows_credentials()) return run_routed(parts_, call_, pass, std::move(answer));
    call_.prepare(parts_);
    Call attempt = call_;
    run_routed(parts_, attempt, pass, std::move(answer));
  }

  void answered(Result<Value>&& result) {
    std::uint64_t floor = result ? 0 : auth_floor_in(result.error());
    if constexpr (std::is_same_v<Value, Answer>)
      if (result) floor = auth_floor_in(*result);
    if (floor != 0) {
      copy().hear(raft::kNobody, floor);
      return catch_up(std::nullopt);
    }
    if (!result) return refuse(result.error());
    if (policy_check_ != PolicyCheck::kRead) return conclude(std::move(result));
    if (copy().newest_known(call_.group_read()) > judged_->auth_revision)
      return catch_up(std::move(*result));
    if (call_.wait().count() == 0) return conclude(std::move(result));
    if (auto expired = refuse_auth_status(rights().status_of(*judged_))) return refuse(*expired);
    conclude(std::move(result));
  }

  /// Updates the copy of the rights, and then authorizes the request again. `read` holds the result
  /// if the request was a read. A write gets here only if it had no effect.
  void catch_up(std::optional<Value> read) {
    rights().count_judged_again();
    copy().catch_up(deadline(), [self = this->shared_from_this(),
                                 read = std::move(read)](const Result<void>& caught_up) mutable {
      caught_up ? self->judge_again(std::move(read)) : self->done_(caught_up.error());
    });
  }

  void judge_again(std::optional<Value>&& read) {
    if (auto refused = rights().refuse(call_.intent(), who_)) return refuse(std::move(*refused));
    judged_ = rights().principal_of(who_);
    const bool stands = !Call::kReadsAgain || !shows_credentials();
    if (read && stands) return conclude(std::move(*read));
    repeat();
  }

  void repeat() {
    const Micros now = parts_.runtime.now();
    if (!shows_credentials() || now >= deadline())
      return done_(overloaded("rights changed while the request was in flight: try again"));
    const Micros wait = std::max(begun_ + call_.wait() - now, Micros{0});
    call_.allow(wait, deadline() - now - wait);
    admit();
  }

  void conclude(Result<Value>&& result) {
    if (judged_->unrestricted()) return done_(std::move(result));
    const Micros waited = call_.wait().count() > 0 ? parts_.runtime.now() - begun_ : Micros{0};
    const bool is_over = call_.conclude(*judged_, *result, waited);
    if constexpr (std::is_same_v<Value, Reply>)
      if (who_.terms.all_or_nothing)
        if (auto refused = refuse_filtered(*judged_, *result)) return refuse(std::move(*refused));
    is_over ? done_(std::move(result)) : repeat();
  }

  [[nodiscard]] Micros deadline() const { return begun_ + call_.wait() + timeout_; }

  Services& parts_;
  Call call_;
  Caller who_;
  Callback<Value> done_;
  const PolicyCheck policy_check_;
  const Micros begun_;
  const Micros timeout_;  // the call's original timeout
  const std::shared_ptr<RequestTrace> trace_ = parts_.runtime.trace().sampled();
  bool confirmed_ = false;
  std::shared_ptr<const Principal> judged_;
};

[[nodiscard]] inline AuthContext pass_of_program(const Caller& who) {
  return {who, {.blocks_thread = who.terms.blocks_thread}};
}

inline void name_revision(Caller& who, Revision revision) {
  who.terms.min_revision = std::max(who.terms.min_revision, revision);
}

/// Starts timing and tracing a request, which must pass the gate while the returned object lives.
template <class T>
TraceContext::Working time_and_trace(Services& parts, Timed what, Caller& who, Callback<T>& done) {
  auto trace = parts.tracer.sample(what, who.trace);
  what.trace_id = who.trace.trace_id;
  parts.timings.watch(what, parts.runtime.now(), done);
  return parts.tracer.follow(std::move(trace), done);
}

/// Runs a call of the embedding program once the revision that the call names is known.
template <class Call>
void run_when_named(Services& parts, const std::shared_ptr<Call>& call, const Caller& who,
                    Callback<typename Call::Value> done) {
  const Micros deadline = parts.ticker.deadline_of(call->intent().timeout);
  parts.named_revisions.await(call->intent(), who, deadline,
                              [=, &parts](const Result<void>& known) mutable {
                                if (!known) return done(known.error());
                                allow_until(*call, deadline, parts.runtime.now());
                                if (auto refused = parts.gate.admit(call->intent(), who))
                                  return done(std::move(*refused));
                                run_routed(parts, *call, pass_of_program(who), std::move(done));
                              });
}

template <class Call>
void pass_gate(Services& parts, Call&& call, Caller&& who, Callback<typename Call::Value>&& done);

/// Passes the gate once the node has listened for old peers. The default timeout begins only then,
/// so that a program may call at once after its open.
template <class Call>
void pass_after_listening(Services& parts, const std::shared_ptr<Call>& call, const Caller& who,
                          Callback<typename Call::Value> done) {
  const Timeout own = call->intent().timeout;
  const Micros deadline = own.or_else({}).count() > 0 ? parts.ticker.deadline_of(own) : kNoDeadline;
  parts.lone_store.await(deadline, [=, &parts](const Result<void>& listened) mutable {
    if (!listened) return done(listened.error());
    if (deadline != kNoDeadline) allow_until(*call, deadline, parts.runtime.now());
    pass_gate(parts, std::move(*call), Caller(who), std::move(done));
  });
}

/// Shows a call to the observers, checks it at the gate, and runs it if it is admitted.
template <class Call>
void pass_gate(Services& parts, Call&& call, Caller&& who, Callback<typename Call::Value>&& done) {
  if (parts.life.listens() && !parts.life.withdrawn() && !parts.life.ended() &&
      !concerns_only_the_node(call.intent()))
    return pass_after_listening(parts, std::make_shared<Call>(std::forward<Call>(call)), who,
                                std::move(done));
  if (who.is_outsider())
    return std::make_shared<AuthorizedCall<Call>>(parts, std::forward<Call>(call), std::move(who),
                                                  std::move(done))
        ->arrive();
  const Intent what = call.intent();
  std::optional<Error> refused = show_to_observers(parts.gate, what, who, done);
  if (!refused) refused = parts.gate.admit(what, who);
  if (refused) return done(std::move(*refused));
  if (!parts.named_revisions.accepts(what, who))
    return run_when_named(parts, std::make_shared<Call>(std::forward<Call>(call)), who,
                          std::move(done));
  run_routed(parts, call, pass_of_program(who), std::move(done));
}

}  // namespace cairn::kv
