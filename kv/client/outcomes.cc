// What becomes of a call whose attempt has ended: an answer, another attempt, or an error. A write
// is sent again only if it is sure that it was not proposed, or if it cannot take effect twice.
#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>
#include <variant>

#include "kv/client/core.h"
#include "kv/command/requests/codec.h"
#include "net/loop/lookup_failures.h"
#include "net/tls/tls_failures.h"

namespace cairn::kv::client {
namespace {

using std::chrono::milliseconds;

constexpr unsigned kRedirectsMax = 3;
constexpr unsigned kOverloadsMax = 4;
constexpr Micros kAvoidFor = std::chrono::seconds{1};
constexpr Micros kForeignFor = std::chrono::seconds{10};
// A node that does not know a token yet sends the map when it does, and another may know it.
constexpr Micros kNewTokenSpreads = milliseconds{500};
constexpr Micros kDialPauseMax = std::chrono::seconds{1};

/// Makes the caller's result of an answer; nothing if the answer is of another kind, or if it
/// says something that this client must not ignore and cannot read.
template <class T>
std::optional<T> result_of(const Call& call, door::Reply& reply, std::optional<Error>& too_new) {
  if constexpr (std::is_same_v<T, Reply>) {
    const auto* coded = std::get_if<door::Coded>(&reply.body);
    if (coded == nullptr) return std::nullopt;
    Result<Reply> result = reply_from(coded->bytes);
    if (!result && result.error().code == Errc::kUpgradePending) too_new = result.error();
    if (!result || result->index() != call.general->request.index()) return std::nullopt;
    if (reply.timing) std::visit([&](auto& typed) { typed.timing = reply.timing; }, *result);
    if (auto* const lock = std::get_if<LockState>(&*result))
      lock->in_doubt =
          !lock->granted && call.maybe_done() &&
          std::get<LockRequest>(call.general->request).action == LockRequest::Action::kAcquire;
    return std::move(*result);
  } else if constexpr (std::is_constructible_v<decltype(reply.body), T>) {
    T* result = std::get_if<T>(&reply.body);
    if (result == nullptr) return std::nullopt;
    if constexpr (requires { result->timing; }) result->timing = std::move(reply.timing);
    return std::move(*result);
  } else {
    auto* w = std::get_if<door::Written>(&reply.body);
    if (w == nullptr) return std::nullopt;
    if constexpr (std::is_same_v<T, PutResult>)
      return T{w->revision, w->version,  w->created, std::move(w->previous),
               w->replayed, reply.timing};
    else if constexpr (std::is_same_v<T, RemoveResult>)
      return T{w->deleted > 0, w->revision, std::move(w->previous), w->replayed, reply.timing};
    else
      return T{w->revision, w->deleted, w->replayed, reply.timing};
  }
}

template <class T>
Revision revision_told(const T& result) {
  if constexpr (std::is_same_v<T, Reply>)
    return std::visit([](const auto& typed) { return typed.revision; }, result);
  else if constexpr (std::is_same_v<T, door::Opened>)
    return 0;
  else
    return result.revision;
}

}  // namespace

Micros Core::pause_of(const Call& call) {
  const unsigned before = call.attempts > 0 ? call.attempts - 1 : 0;
  const Error& last = call.last_error;
  // A change of leaders takes less than the node's own advice for people.
  if (last.code == Errc::kNoLeader) return budget_.pause(before);
  // Advice about one node's load holds in full. After other errors another node is asked.
  const std::uint32_t asked =
      last.code == Errc::kOverloaded ? last.retry_after_ms : std::min(last.retry_after_ms, 1000u);
  return milliseconds{asked} + budget_.pause(before);
}

void Core::answered(Link& link, CallPtr call, door::Reply reply) {
  if (defers_refusal(link, *call, reply)) return again(call, Micros{0});
  if (!call->is_write() && !call->general) routes_.took(link, now() - call->sent_at);
  if (auto* failure = std::get_if<door::Failure>(&reply.body)) {
    judge_attempt(*call, signs_of(failure->error));
    failure->error.timing = std::move(reply.timing);
    newest_ = std::max(newest_, failure->error.applied);
    return failed(link, call, std::move(*failure));
  }
  judge_attempt(*call, kBothWork);
  if (link.is_suspect()) routes_.trust_again(link);
  succeeded(call, reply);
}

void Core::succeeded(const CallPtr& call, door::Reply& reply) {
  const auto deliver = [&]<class T>(Callback<T>& done) {
    std::optional<Error> too_new;
    std::optional<T> result = result_of<T>(*call, reply, too_new);
    if (too_new) {
      if (call->is_write()) too_new->committed = Committed::kUnknown;
      return end(call, std::move(*too_new));
    }
    // Neither yes nor no: the node speaks of something else.
    if (!result) return fate_unknown(call, "the node gave an answer of another kind");
    newest_ = std::max(newest_, revision_told(*result));
    ++stats_.calls;
    budget_.answered();
    give(call, [&done, &result](Done&) { done(std::move(*result)); });
  };
  std::visit(deliver, call->done);
}

void Core::fate_unknown(const CallPtr& call, const std::string& why) {
  call->last_error = Error(call->is_write() ? Errc::kOutcomeUnknown : Errc::kTimeout, why);
  if (call->is_write()) {
    if (!call->repeatable())
      return end(call, Error(Errc::kOutcomeUnknown, why, Committed::kUnknown));
    ++call->doubts;
  }
  again(call, pause_of(*call));
}

void Core::session_over(const CallPtr& call) {
  numbering_.release(*call);
  if (call->maybe_done()) {
    return end(call, Error(Errc::kOutcomeUnknown, "the session expired before its answer came",
                           Committed::kUnknown));
  }
  if (call->cancelled) return cancel(call);
  numbering_.submit(call, routes_.locate(*call));  // surely not carried out: under a new number
}

/// No other node would lift this refusal.
void Core::final_failure(const CallPtr& call, Error error) {
  if (call->is_write() && call->maybe_done() && error.committed != Committed::kYes) {
    error = Error(Errc::kOutcomeUnknown,
                  "an earlier attempt has an unknown fate (" + error.message() + ")",
                  Committed::kUnknown);
  }
  end(call, std::move(error));
}

/// A revision that the client has named by itself must not make a write fail. The node may not know
/// of the feature level yet, or the revision is gone with a recovery from a minority.
bool Core::withdraws_revision(Call& call, const Error& error) {
  const Revision named = call.request.min_revision;
  if (named <= call.min_revision || error.committed != Committed::kNo) return false;
  const bool is_unknown = error.code == Errc::kFutureRevision && error.revision == named;
  if (!is_unknown && error.code != Errc::kUpgradePending) return false;
  if (is_unknown && newest_ == named) newest_ = 0;
  call.request.min_revision = call.min_revision;
  return true;
}

void Core::failed(Link& link, const CallPtr& call, door::Failure failure) {
  if (failure.session_unknown && call->numbered) {
    // If the key has moved, the session may still be good for its other calls.
    if (call->scope == routes_.locate(*call)) numbering_.lost(*call);
    return session_over(call);
  }
  Error& error = failure.error;
  call->last_error = error;
  if (withdraws_revision(*call, error)) return again(call, Micros{0});
  const bool left_waiting = error.code == Errc::kNoLeader && error.committed == Committed::kUnknown;
  if (error.committed == Committed::kPartial || left_waiting) {
    if (!call->repeatable()) return end(call, std::move(error));
    ++call->doubts;
  }
  switch (error.code) {
    case Errc::kLeaseNotFound:
    case Errc::kLockLost:
    case Errc::kCancelled:
      if (call->general && !std::holds_alternative<Txn>(call->general->request)) {
        // The caller must learn this, whatever became of an earlier attempt.
        if (call->maybe_done()) error.committed = Committed::kUnknown;
        return end(call, std::move(error));
      }
      return final_failure(call, std::move(error));
    case Errc::kRevisionMismatch:
    case Errc::kIdempotencyMismatch:
    case Errc::kNotANumber:
    case Errc::kOutOfRange:
    case Errc::kStaleToken:
      // Given by applying it, and under a session the answer to its number, whoever asked.
      return call->numbered ? end(call, std::move(error)) : final_failure(call, std::move(error));
    case Errc::kOutcomeUnknown:
      return fate_unknown(call, error.detail);
    case Errc::kNoLeader:
      return no_leader(link, call, failure);
    case Errc::kInternal:
      // The node has stopped serving. Watches and locks must go on with another.
      if (!call->general || error.committed != Committed::kNo)
        return final_failure(call, std::move(error));
      [[fallthrough]];
    case Errc::kShuttingDown:
    case Errc::kFenced:
      routes_.avoid(link, now() + kAvoidFor);
      return again(call, call->attempts < 3 ? Micros{0} : pause_of(*call));
    case Errc::kOverloaded:
      return overloaded(call, std::move(error));
    case Errc::kUnauthenticated:
      return unauthenticated(link, call, std::move(error));
    case Errc::kTimeout:
      return again(call, pause_of(*call));
    case Errc::kDiskFull:
      return call->earlier.empty() ? final_failure(call, std::move(error))
                                   : again(call, pause_of(*call));
    case Errc::kBadRequest:
      // A node that is behind opens no session in a partition that it has not heard of.
      if (call->internal && call->map_epoch > PartitionMap::kFoundingEpoch)
        return no_leader(link, call, failure);
      [[fallthrough]];
    default:
      return final_failure(call, std::move(error));
  }
}

/// If the node asks for a longer pause than the call has time, the caller gets that advice now.
void Core::overloaded(const CallPtr& call, Error error) {
  const Micros pause = pause_of(*call);
  const bool gives_up = call->overloads++ >= kOverloadsMax || now() + pause >= call->deadline;
  if (gives_up && !call->maybe_done() && call->earlier.empty()) return end(call, std::move(error));
  again(call, pause);
}

/// A refusal of a token that has been replaced says nothing about the new one.
void Core::unauthenticated(const Link& link, const CallPtr& call, Error error) {
  adopt_new_token();
  if (!link.retired() || error.committed != Committed::kNo)
    return final_failure(call, std::move(error));
  route(call);
}

void Core::no_leader(Link& link, const CallPtr& call, const door::Failure& failure) {
  routes_.redirected(call->partition, link.node(), failure.leader);
  const bool named = failure.leader != 0 && failure.leader != link.node();
  if (!named || call->cancelled || call->redirects >= kRedirectsMax)
    return again(call, pause_of(*call));
  ++call->redirects;
  ++stats_.redirects;
  route(call);
}

// --- links -------------------------------------------------------------------------------------

std::shared_ptr<Link> Core::dial(Door& door) {
  if (stopping_) return nullptr;
  ++stats_.dials;
  door.dial_after = now() + budget_.pause(door.failures);
  schedule_tick();
  return std::make_shared<Link>(static_cast<LinkHost&>(*this), loop_, number_, door.address, tls_);
}

bool Core::hello(Link& link, std::uint64_t cluster, NodeNumber node, door::ServerHello hello) {
  const std::uint64_t ours = routes_.cluster_id();
  if (ours != 0 && cluster != 0 && cluster != ours) return false;
  routes_.learn_node(link, node);
  if (hello.refusal && !routes_.mapped()) {
    not_let_in_ = std::move(hello.refusal);
    for (FirstNode& waiter : first_node_)
      waiter.deadline = std::min(waiter.deadline, now() + kNewTokenSpreads);
  }
  map_changed(std::move(hello.map));
  return true;
}

void Core::map_changed(ClusterMap map) {
  if (routes_.learn(std::move(map))) learned();
}

void Core::learned() {
  numbering_.forget_replaced();
  for (FirstNode& waiter : std::exchange(first_node_, {})) waiter.done(Result<void>());
}

void Core::caught_up(Link&) {
  route_parked();
  route_held();
}

void Core::link_lost(Link& link, std::vector<CallPtr> calls, const std::string& why) {
  for (const CallPtr& call : calls) judge_attempt(*call, kNodeFails);
  Door* const door = routes_.door_of(link);
  if (door != nullptr) {
    routes_.avoid(link, Micros{0});
    if (why != net::kLookupPending.reason) ++door->failures;
    const bool foreign = why == "foreign_cluster";
    door->dial_after = std::max(
        door->dial_after,
        now() + (foreign ? kForeignFor : std::min(kDialPauseMax, budget_.pause(door->failures))));
    if (door->last_failure.empty() || why != "closed")
      door->last_failure =
          net::lookup_explanation(why).value_or(net::tls_explanation(why).value_or(why));
    for (auto& one : door->links)
      if (one.get() == &link) gone_.push_back(std::move(one));
    std::erase(door->links, nullptr);
  }
  for (const CallPtr& call : calls) fate_unknown(call, "the connection was lost: " + why);
}

void Core::link_refused(Link& link, const door::Goodbye& word) {
  Door* const door = routes_.door_of(link);
  if (door == nullptr) return;
  door->last_failure = door::name(word.reason);
  if (word.reason == door::Reason::kProtocol && word.protocol_max < door::kProtocolMin)
    door->last_failure += " (this client needs nodes of 0.10.0 or later: upgrade them first)";
  if (word.reason == door::Reason::kIdle) return;
  routes_.avoid(link, now() + kAvoidFor);
  door->dial_after =
      now() + std::max(kAvoidFor, Micros{milliseconds{std::min(word.retry_after_ms, 60'000u)}});
}

std::string Core::what_doors_said() const {
  std::string text;
  for (const auto& door : const_cast<Core*>(this)->routes_.doors())
    text += "; " + door->address + ": " +
            (door->last_failure.empty() ? "no answer" : door->last_failure);
  return text;
}

void Core::await_first_node(std::function<void(Result<void>)> done) {
  loop_.post([this, done = std::move(done)]() mutable {
    if (routes_.mapped()) return done(Result<void>());
    first_node_.push_back({now() + options_.connect_timeout, std::move(done)});
    for (const auto& door : routes_.doors()) routes_.want(*door, now());
    schedule_tick();
  });
}

void Core::look(std::function<void(ClientStats)> done) {
  // Under the lock no stop can come between the check and the post, and drop the task.
  const std::lock_guard lock(mutex_);
  if (inbox_state_ == Inbox::kClosed) return done({});
  loop_.post([this, done = std::move(done)] { done(stats()); });
}

ClientStats Core::stats() {
  ClientStats now = stats_;
  now.under_way = under_way_;
  now.breakers_open = routes_.breakers_open();
  for (const auto& door : routes_.doors())
    for (const auto& link : door->links) now.connections += link->up() ? 1 : 0;
  return now;
}

}  // namespace cairn::kv::client
