#include "http/etcd/services/call.h"

#include <algorithm>

#include "http/etcd/services/services.h"

namespace cairn::http::etcd {
namespace {

// "No leader" ends a Go client's watch for good, so an ordinary election must not cause it.
constexpr std::chrono::seconds kLeaderlessMax{3};

constexpr std::pair<kv::Errc, wire::KnownError> kKnownErrors[] = {
    {kv::Errc::kKeyEmpty, wire::errors::kEmptyKey},
    {kv::Errc::kKeyNotFound, wire::errors::kKeyNotFound},
    {kv::Errc::kTooLarge, wire::errors::kRequestTooLarge},
    {kv::Errc::kDuplicateKey, wire::errors::kDuplicateKey},
    {kv::Errc::kCompacted, wire::errors::kCompacted},
    {kv::Errc::kFutureRevision, wire::errors::kFutureRevision},
    {kv::Errc::kLeaseNotFound, wire::errors::kLeaseNotFound},
    {kv::Errc::kLeaseExists, wire::errors::kLeaseExists},
    {kv::Errc::kOverloaded, wire::errors::kTooManyRequests},
    {kv::Errc::kNoLeader, wire::errors::kNoLeader},
    {kv::Errc::kTimeout, wire::errors::kTimedOut},
    {kv::Errc::kOutcomeUnknown, wire::errors::kTimedOut},
    {kv::Errc::kShuttingDown, wire::errors::kStopped},
    {kv::Errc::kFenced, wire::errors::kStopped},
    {kv::Errc::kDiskFull, wire::errors::kNoSpace},
    {kv::Errc::kQuotaExceeded, wire::errors::kNoSpace},
    {kv::Errc::kCorrupt, wire::errors::kCorrupt},
    {kv::Errc::kUnknownNode, wire::errors::kBadLeaderTransferee},
    {kv::Errc::kUnauthenticated, wire::errors::kInvalidAuthToken},
    {kv::Errc::kForbidden, wire::errors::kPermissionDenied},
};

void raise_to(std::atomic<kv::Revision>& highest, kv::Revision revision) {
  kv::Revision known = highest;
  while (known < revision && !highest.compare_exchange_weak(known, revision)) {
  }
}

}  // namespace

Call::Call(std::shared_ptr<Context> context, std::shared_ptr<Guest> guest,
           const net::Stream& stream, const CallHead& head)
    : Exchange(head),
      context_(std::move(context)),
      guest_(std::move(guest)),
      stream_(stream),
      shows_token_(!head.token.empty()),
      needs_leader_(head.needs_leader),
      waits_(context_->door->waits()) {
  ++context_->metrics.of(method()).started;
  // A much longer time would not fit the clock.
  if (!head.timeout || *head.timeout > std::chrono::years{10}) return;
  deadline_ = began_ + *head.timeout;
  if (*head.timeout < context_->store.options().timeout) timeout_ = *head.timeout;
}

wire::ResponseHeader Call::header(kv::Revision revision) const {
  const kv::PartitionSummary now = context_->backend().summary();
  return {now.cluster_id, now.node,
          static_cast<std::int64_t>(revision != 0 ? revision : now.revision), now.term};
}

Backend& Call::store(kv::CallTerms terms) {
  std::shared_ptr<Backend>& made =
      stores_[(terms.is_admitted ? 2 : 0) + (terms.all_or_nothing ? 1 : 0)];
  if (!made) made = store().on_terms(terms);
  return *made;
}

Backend& Call::next_step() {
  return std::exchange(has_asked_store_, true) ? store({.is_admitted = true}) : store();
}

bool Call::lags_behind(kv::Revision revision) const {
  const kv::Revision applied = context_->backend().summary().revision;
  return applied != 0 && applied < revision;
}

bool Call::may_read_locally() const {
  const kv::Revision ahead = context_->shared->answered_ahead;
  return ahead == 0 || !lags_behind(ahead);
}

void Call::await_applied(kv::Revision revision, std::function<void()> then) {
  context_->backend().catch_up(revision, timeout_,
                               [this, self = shared_from_this(), revision, then = std::move(then)] {
                                 if (!lags_behind(revision)) return then();
                                 // Without a leader, serializable reads could not be sent
                                 // elsewhere.
                                 if (context_->backend().summary().leader == 0)
                                   return finish(wire::errors::kTimedOut);
                                 raise_to(context_->shared->answered_ahead, revision);
                                 then();
                               });
}

wire::Status Call::status_of(const kv::Error& error) const {
  using kv::Errc;
  if (error.committed == kv::Committed::kUnknown) return wire::errors::kTimedOut;
  if (error.code == Errc::kUnauthenticated && !shows_token_) return wire::errors::kUserEmpty;
  // Only while access control is off is a caller forbidden without being a user. etcd has no such
  // error, and its own words would hide the next step.
  if (error.code == Errc::kForbidden && guest_->is_stranger() && store().user() == 0)
    return {wire::Code::kPermissionDenied, "cairn: " + error.message()};
  if (error.code == Errc::kNoLeader && streams()) return wire::errors::kTimedOut;
  for (const auto& [code, known] : kKnownErrors)
    if (code == error.code) return known;
  wire::Code code =
      kv::retryable(error.code) ? wire::Code::kUnavailable : wire::Code::kFailedPrecondition;
  if (error.code == Errc::kBadRequest || error.code == Errc::kKeyTooLarge)
    code = wire::Code::kInvalidArgument;
  if (error.code == Errc::kInternal || error.code == Errc::kIo) code = wire::Code::kInternal;
  return {code, "cairn: " + error.message()};
}

void Call::refuse(const wire::DecodeError& error) {
  ++context_->metrics.refused.request;
  if (error.too_large) return finish(wire::errors::kRequestTooLarge);
  finish({wire::Code::kInvalidArgument, error.what});
}

bool Call::affords(std::size_t more_bytes) {
  if (!ended() && !may_hold(more_bytes)) {
    ++context_->metrics.refused.memory;
    finish(wire::errors::kTooManyRequests);
  }
  return !ended();
}

bool Call::affords_after_write(std::size_t more_bytes) {
  if (!ended() && more_bytes > 0 && !may_hold(more_bytes)) {
    ++context_->metrics.refused.memory;
    finish(wire::errors::kTimedOut);
  }
  return !ended();
}

std::optional<std::stop_token> Call::begin_wait(std::uint64_t id) {
  auto stop = waits_.begin(id, guest_->identity(), context_->door->options().watchers_max);
  if (!stop) note_watcher_refusal();
  return stop;
}

bool Call::may_begin_wait() {
  if (context_->door->waits().requests() < context_->door->options().watchers_max) return true;
  note_watcher_refusal();
  return false;
}

void Call::note_watcher_refusal() {
  ++context_->metrics.refused.watcher;
  context_->backend().note_refusal(kv::RefusedAt::kEtcdWatchers,
                                   context_->door->options().watchers_max);
}

bool Call::misses_leader(Time now) const {
  return needs_leader_ && context_->shared->leaderless_since.load() <= now - kLeaderlessMax &&
         context_->backend().summary().leader == 0;
}

void Call::on_begin(const CallHead& head) {
  if (misses_leader(began_)) return finish(wire::errors::kNoLeader);
  if (method() == nullptr) return serve_page(*this, head.page);
  if (method()->streaming == wire::Streaming::kBothWays)
    open_stream(std::static_pointer_cast<Call>(shared_from_this()));
}

// Each of these keeps a copy of the pointer, because the call may end meanwhile.

void Call::on_request(std::string_view message) {
  context_->metrics.received_bytes += message.size();
  if (const auto state = lasting_) return state->on_request(message);
  serve_request(std::static_pointer_cast<Call>(shared_from_this()), message);
}

void Call::on_requests_end() {
  if (const auto state = lasting_) state->on_requests_end();
}

void Call::on_room() {
  if (const auto state = lasting_) state->on_room();
}

void Call::on_tick(Time now) {
  if (now >= deadline_) return finish({wire::Code::kDeadlineExceeded, "context deadline exceeded"});
  if (const auto state = lasting_)
    misses_leader(now) ? finish(wire::errors::kNoLeader) : state->on_tick(now);
}

void Call::on_end(wire::Code code) {
  Metrics::Series& series = context_->metrics.of(method());
  ++series.by_code[static_cast<std::size_t>(code)];
  if (!lasting_) return series.durations.add(Clock::now() - began_);
  waits_.stop_all();
  waits_.clear();
  std::exchange(lasting_, nullptr)->on_end(code);
}

}  // namespace cairn::http::etcd
