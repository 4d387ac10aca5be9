#include "net/stream/connection_host.h"

#include <algorithm>
#include <utility>

namespace cairn::net {
namespace {

constexpr std::chrono::microseconds kRoundMin = std::chrono::milliseconds{5};
// A timer tick checks the deadlines of about this many connections. Thousands would delay requests.
constexpr std::size_t kConnectionsPerTick = 256;
// A client has stalled if it takes fewer than these bytes of its answers in this time.
constexpr std::uint64_t kProgressBytesMin = 32u << 10;
constexpr std::chrono::seconds kStallTime{2};

ConnectionLimits::Timeout timeout_of(HostedConnection::Phase phase, const ConnectionLimits& l) {
  using Phase = HostedConnection::Phase;
  switch (phase) {
    case Phase::kHandshake:
      return l.handshake_timeout;
    case Phase::kOverLimit:
      return l.over_limit_timeout;
    case Phase::kIdle:
      return l.idle_timeout;
    case Phase::kRequestHead:
      return l.request_head_timeout;
    case Phase::kRequestBody:
      return l.request_body_timeout;
    case Phase::kClosing:
      return l.closing_timeout;
    case Phase::kBusy:
      break;
  }
  return std::nullopt;
}

std::chrono::microseconds round_of(const ConnectionLimits& l) {
  std::chrono::microseconds round = l.round_max;
  for (const auto& timeout :
       {l.handshake_timeout, l.over_limit_timeout, l.idle_timeout, l.request_head_timeout,
        l.request_body_timeout, l.closing_timeout, l.shutdown_timeout})
    if (timeout) round = std::min<std::chrono::microseconds>(round, *timeout / 4);
  return std::max(round, kRoundMin);
}

}  // namespace

// --- HostedConnection --------------------------------------------------------------------------

HostedConnection::HostedConnection(std::shared_ptr<ConnectionHost> host)
    : host_(std::move(host)), account_(host_->bytes_.data()) {
  // Cancel a drain that fell due while there was no connection: it is not meant for this one.
  if (host_->all_.empty() && made_ >= host_->drain_at_) host_->drain_at_ = Time::max();
  host_->all_.push_back(*this);
  host_->newcomers_.push_back(*this);
  host_->schedule_tick();
  ++host_->count_;
  ++host_->places_taken_;
}

void HostedConnection::use_budget(Budget budget) {
  if (account_ == nullptr) return;
  account_->replace(charged_, 0);
  account_ = &host_->bytes_[static_cast<std::size_t>(budget)];
  account_->replace(0, charged_);
}

void HostedConnection::set_long_lived(bool long_lived) {
  if (account_ == nullptr || std::exchange(long_lived_, long_lived) == long_lived) return;
  long_lived ? --host_->places_taken_ : ++host_->places_taken_;
}

void HostedConnection::leave_host() {
  if (account_ == nullptr) return;
  charge(0);
  if (!long_lived_) --host_->places_taken_;
  account_ = nullptr;
  in_all_.unlink();
  in_newcomers_.unlink();
  --host_->count_;
  host_->finish_if_empty();
}

// --- connections that are not yet established --------------------------------------------------

ConnectionHost::ConnectionHost(AsioLoop& loop, const ConnectionLimits& limits,
                               std::shared_ptr<SharedBudgets> budgets)
    : loop_(loop),
      limits_(limits),
      round_(round_of(limits)),
      budgets_(std::move(budgets)),
      bytes_{ByteAccount((*budgets_)[0]), ByteAccount((*budgets_)[1])} {}

std::optional<ConnectionHost::Time> ConnectionHost::oldest_newcomer() {
  while (!newcomers_.empty() && newcomers_.front().established()) newcomers_.pop_front();
  return newcomers_.empty() ? std::nullopt : std::optional(newcomers_.front().made_);
}

void ConnectionHost::evict_oldest_newcomer() {
  if (oldest_newcomer()) newcomers_.front().abort(HostedConnection::AbortCause::kEvicted);
}

// --- deadlines ---------------------------------------------------------------------------------

void ConnectionHost::visit_next(std::size_t count,
                                const std::function<void(HostedConnection&)>& visit) {
  for (; count > 0 && !all_.empty(); --count) {
    all_.splice(all_.end(), all_, all_.begin());
    visit(all_.back());
  }
}

/// The timer runs only while there are connections, so an idle server does not wake up.
void ConnectionHost::schedule_tick() {
  if (tick_scheduled_ || all_.empty()) return;
  const std::size_t parts = 1 + connections() / kConnectionsPerTick;
  loop_.call_after(round_ / parts, [self = shared_from_this(), parts] { self->tick(parts); });
  tick_scheduled_ = true;
}

void ConnectionHost::tick(std::size_t parts) {
  tick_scheduled_ = false;
  schedule_tick();  // first, because a connection may throw
  if (all_.empty()) return;
  const Time moment = now();
  if (on_round_ && (parts == 1 || moment >= next_round_)) {
    next_round_ = moment + round_;
    on_round_();
  }
  visit_next((connections() + parts - 1) / parts,
             [this, moment](HostedConnection& c) { check_deadlines(c, moment); });
  if (moment >= drain_at_) {
    drain_at_ = Time::max();
    for_each(&HostedConnection::drain);
  }
  if (moment >= abort_at_)
    for_each([](HostedConnection& c) { c.abort(HostedConnection::AbortCause::kShutdown); });
}

void ConnectionHost::check_deadlines(HostedConnection& connection, Time now) const {
  const HostedConnection::Status status = connection.poll(now);
  if (!status.bytes_taken ||
      *status.bytes_taken - connection.taken_at_progress_ >= kProgressBytesMin) {
    connection.stalled_for_ = {};
    connection.taken_at_progress_ = status.bytes_taken.value_or(0);
  } else {
    connection.stalled_for_ += round_;  // A pause of this loop is not the client's fault.
  }
  const bool blocks_others = connection.stalled_for_ >= kStallTime && over_budget();
  if (now >= status.write_deadline || blocks_others)
    return connection.abort(HostedConnection::AbortCause::kWriteTimeout);
  const ConnectionLimits::Timeout timeout = timeout_of(status.phase, limits_);
  if (timeout && now >= status.since + *timeout) connection.on_timeout(status.phase);
}

// --- draining ----------------------------------------------------------------------------------

void ConnectionHost::drain_after(std::optional<std::chrono::milliseconds> delay) {
  drain_at_ = delay ? now() + *delay : Time::max();
}

void ConnectionHost::shut_down(std::function<void()> done) {
  shutting_down_ = true;
  if (limits_.shutdown_timeout) abort_at_ = now() + *limits_.shutdown_timeout;
  for_each(&HostedConnection::drain);
  on_shut_down_ = std::move(done);
  finish_if_empty();
}

void ConnectionHost::finish_if_empty() {
  if (all_.empty() && on_shut_down_) std::exchange(on_shut_down_, nullptr)();
}

}  // namespace cairn::net
