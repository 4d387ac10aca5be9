#include "kv/key_value/renewer.h"

#include <algorithm>
#include <atomic>
#include <exception>
#include <utility>

#include "cairn/kv/stoppable_calls.h"

namespace cairn::kv::calls {
namespace {

/// The holder gives up 1 / kDriftParts of the ttl early, in case its clock is slow.
constexpr int kDriftParts = 100;
constexpr int kRenewalsPerTtl = 3;
/// The headers promise 250 ms, which leaves room for a late timer.
constexpr std::chrono::milliseconds kUnwindingWait{200};

}  // namespace

Renewer::Renewer(const KeyValue& kv, Terms terms)
    : kv_(detail::stoppable(inner_of(kv), {})),
      timeout_(terms.timeout.or_else(driver().timeout())),
      terms_(std::move(terms)) {}

bool Renewer::held() const {
  const std::lock_guard lock(mutex_);
  return phase_ == Phase::kHeld && driver().now() < valid_until_;
}

Micros Renewer::renewal_interval() const {
  return Micros(terms_.ttl) / kRenewalsPerTtl;
}

// --- holding -----------------------------------------------------------------------------------

void Renewer::begin_holding(Micros since) {
  phase_ = Phase::kHeld;
  renewed(since);
  while_held(valid_until_ - driver().now(), &Renewer::expire);
}

void Renewer::renewed(Micros since) {
  const Micros ttl = terms_.ttl;
  valid_until_ = since + ttl - ttl / kDriftParts;
  failed_renewals_ = 0;
  renewal_failure_.clear();
  while_held(since + renewal_interval() - driver().now(), &Renewer::renew);
}

/// Runs `step` after `delay` if the grant is still held. The timer keeps only a weak pointer,
/// because it cannot be cancelled.
void Renewer::while_held(Micros delay, void (Renewer::*step)()) {
  kv_.async_sleep(delay, [weak = weak_from_this(), step](const Result<void>& slept) {
    const auto self = weak.lock();
    if (!self) return;
    const std::lock_guard lock(self->mutex_);
    if (self->phase_ != Phase::kHeld) return;
    slept ? std::invoke(step, *self) : self->lose(slept.error());
  });
}

void Renewer::renew() {
  send_renewal(renewal_interval(),
               [self = shared_from_this(), sent = driver().now()](const Result<void>& answer) {
                 const std::lock_guard lock(self->mutex_);
                 // Ignore late answers, so that held() stays false. expire() reports the loss.
                 if (self->held()) self->renewal_answered(sent, answer);
               });
}

void Renewer::renewal_answered(Micros sent, const Result<void>& answer) {
  if (answer) {
    renewed(sent);
  } else if (answer.error().code == terms_.lost) {
    lose(answer.error());
  } else {
    renewal_failure_ = " (" + answer.error().message() + ")";
    while_held(std::min(pause_after(driver(), failed_renewals_++), renewal_interval() / 4),
               &Renewer::renew);
  }
}

void Renewer::expire() {
  const Micros left = valid_until_ - driver().now();
  if (left > Micros{0}) return while_held(left, &Renewer::expire);
  drop_grant(std::move(stop_handle_));
  lose(Error(terms_.lost,
             "the " + terms_.noun + " could not be renewed within its ttl" + renewal_failure_));
}

void Renewer::lose(const Error& why) {
  stop_handle_.reset();
  if (std::exchange(phase_, Phase::kLost) == Phase::kHeld && terms_.on_lost) terms_.on_lost(why);
}

// --- giving back -------------------------------------------------------------------------------

void Renewer::watch_for_stop() {
  const std::lock_guard lock(mutex_);
  stop_handle_ = driver().before_stop([weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->driver_stops();
  });
}

/// Calls on_lost before releasing, so that the next holder cannot begin earlier.
void Renewer::driver_stops() {
  const std::lock_guard lock(mutex_);
  driver_stops_ = true;
  withdraw();
  if (phase_ != Phase::kHeld) return;
  StopHandle handle = std::move(stop_handle_);
  (void)guarded([this] {
    const std::lock_guard again(mutex_);  // clang does not carry a lock into a lambda.
    lose(stopping());
  });
  drop_grant(std::move(handle));
}

void Renewer::drop_grant(StopHandle handle) {
  send_release({}, [handle = std::move(handle)](const Result<void>&) mutable { handle.reset(); });
}

void Renewer::begin_release(Callback<void> done) {
  std::unique_lock lock(mutex_);
  const bool in_time = held();
  const Phase was = phase_;
  if (was == Phase::kHeld) phase_ = in_time ? Phase::kReleased : Phase::kLost;
  StopHandle handle = std::move(stop_handle_);
  lock.unlock();
  if (was == Phase::kReleased) return done({});
  if (in_time) {
    return release_until(driver().now() + timeout_, 0,
                         [handle, done = std::move(done)](Result<void> released) mutable {
                           handle.reset();
                           done(std::move(released));
                         });
  }
  if (was == Phase::kHeld) drop_grant(std::move(handle));
  done(Error(terms_.lost, "the " + terms_.noun + " was lost before it was given back"));
}

void Renewer::release_until(Micros deadline, unsigned failures, Callback<void> done) {
  auto answered = [=, self = shared_from_this(),
                   done = std::move(done)](const Result<void>& answer) {
    // "Lost" counts as success: the grant was held when the release began, so an earlier attempt
    // ended it.
    if (answer || answer.error().code == self->terms_.lost) return done({});
    const Micros pause = pause_after(self->driver(), failures);
    if (!is_transient(answer.error()) || self->driver().now() + pause >= deadline)
      return done(answer.error());
    self->kv_.async_sleep(pause, [=](const Result<void>& slept) {
      slept ? self->release_until(deadline, failures + 1, done) : done(slept.error());
    });
  };
  send_release(time_until(driver(), deadline), std::move(answered));
}

// NOLINTNEXTLINE(performance-unnecessary-value-param)
Result<void> Renewer::release(std::shared_ptr<Renewer> renewer) {
  if (!renewer) return {};
  return wait_for<void>(renewer->driver(), [&renewer](Callback<void>&& done) {
    renewer->begin_release(std::move(done));
  });
}

// NOLINTNEXTLINE(performance-unnecessary-value-param)
void Renewer::async_release(std::shared_ptr<Renewer> renewer, Callback<void> done) {
  if (!renewer) return or_dropped(std::move(done))({});
  renewer->begin_release(handed_over(renewer->kv_.driver(), std::move(done)));
}

Result<void> Renewer::release_briefly() {
  return driver().wait([this](Driver::Wake wake) {
    const auto wake_once = [wake = std::move(wake),
                            woken = std::make_shared<std::atomic<bool>>()](const Result<void>&) {
      if (!woken->exchange(true)) wake();
    };
    begin_release(wake_once);
    // An exception must not end the wait while the release can still call `wake`.
    if (!guarded([&] { kv_.async_sleep(kUnwindingWait, wake_once); })) wake_once({});
  });
}

void Renewer::release_quietly(const std::shared_ptr<Renewer>& renewer) noexcept {
  if (!renewer) return;
  // If there is no memory for the request, the lock or lease ends with its ttl.
  (void)guarded([&renewer] {
    const bool hurries = renewer->asynchronous_ && std::uncaught_exceptions() > 0;
    // If the wait was refused because this thread must not wait, this sends the request.
    if (!(hurries ? renewer->release_briefly() : release(renewer))) async_release(renewer, nullptr);
  });
}

}  // namespace cairn::kv::calls
