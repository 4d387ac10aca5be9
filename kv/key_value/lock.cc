// A lock that is acquired, renewed and given back by requests. The cluster never ends a lock before
// its ttl has passed since a grant or renewal. The holder counts from when it sent that request, so
// it gives the lock up before anybody else can be granted it.
#include "cairn/kv/lock.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

#include "cairn/kv/driver.h"
#include "cairn/kv/key_value.h"
#include "kv/key_value/waiting.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::milliseconds kLockWaitMax = std::chrono::hours{24};
/// The holder gives up one part in so many of the ttl, in case its clock is slow.
constexpr int kDriftParts = 100;
constexpr int kRenewalsPerTtl = 3;
/// A request that times out says why, so its answer gets a moment to come before the call gives up.
constexpr std::chrono::milliseconds kLateAnswerGrace{50};
/// Timers cannot be cancelled, so a long wait sets short ones that do not pile up.
constexpr calls::Micros kDeadlineTimerMax = std::chrono::seconds{1};

}  // namespace

/// The mutex is held while on_lost runs, so that a release can wait for it. It is recursive because
/// on_lost may use its lock.
class Lock::State : public std::enable_shared_from_this<State> {
 public:
  State(const KeyValue& kv, std::string name, LockOptions options)
      : kv_(calls::inner_of(kv)),
        name_(std::move(name)),
        options_(std::move(options)),
        timeout_(options_.timeout.or_else(driver().timeout())),
        wait_end_(calls::end_of_wait(driver(), options_.wait)),
        give_up_at_(wait_end_ + timeout_),
        on_callers_stop_(options_.stop, [this] { withdraw_.request_stop(); }) {}

  void begin(Callback<Lock> done) {
    if (options_.timeout.over()) return done(calls::given_no_time());
    acquired_ = std::move(done);
    {
      const std::lock_guard lock(mutex_);
      stop_handle_ = driver().before_stop([weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->driver_stops();
      });
    }
    if (options_.wait) watch_deadline();
    enter_queue();
  }

  Driver& driver() const { return *kv_.driver(); }
  const std::shared_ptr<Driver>& shared_driver() const { return kv_.driver(); }
  Fence fence() const { return {name_, token_}; }

  bool held() const {
    const std::lock_guard lock(mutex_);
    return phase_ == Phase::kHeld && driver().now() < valid_until_;
  }

  void release(Callback<void> done) {
    std::unique_lock lock(mutex_);
    const bool in_time = held();
    const Phase was = phase_;
    if (was == Phase::kHeld) phase_ = in_time ? Phase::kReleased : Phase::kLost;
    StopHandle handle = std::move(stop_handle_);
    lock.unlock();
    if (was == Phase::kReleased) return done({});
    if (in_time) {
      return send_release(driver().now() + timeout_, 0,
                          [handle, done = std::move(done)](Result<void> released) mutable {
                            handle.reset();
                            done(std::move(released));
                          });
    }
    if (was == Phase::kHeld) drop_grant(std::move(handle));
    done(Error(Errc::kLockLost, "the lock was lost before it was given back"));
  }

 private:
  enum class Phase { kAcquiring, kHeld, kLost, kReleased };
  /// A stop of the driver waits briefly for it: it is kept while the cluster may count on us.
  using StopHandle = std::shared_ptr<void>;

  LockRequest request(LockRequest::Action action, Timeout timeout) const {
    return {.action = action, .name = name_, .token = token_, .timeout = timeout};
  }
  calls::Micros renewal_interval() const { return calls::Micros(options_.ttl) / kRenewalsPerTtl; }

  // --- acquiring

  void enter_queue() {
    // Under this name a repeated request keeps its place, or learns of its grant.
    contender_ = "lock-" + std::to_string(driver().random());
    contender_ += "-" + std::to_string(driver().random());
    entered_at_ = driver().now();
    acquire();
  }

  void acquire() {
    if (withdraw_.stop_requested()) return not_acquired(calls::cancelled());
    kv_.async_ask(LockRequest{.action = LockRequest::Action::kAcquire,
                              .name = name_,
                              .value = options_.value,
                              .ttl = options_.ttl,
                              .wait = calls::wait_until(driver(), wait_end_, kLockWaitMax),
                              .idempotency_key = contender_,
                              .timeout = calls::timeout_within(driver(), give_up_at_, timeout_),
                              .stop = withdraw_.get_token()},
                  [self = shared_from_this()](const Result<LockState>& state) {
                    state ? self->answered(*state)
                          : self->try_again(state.error(), &State::acquire);
                  });
  }

  void answered(const LockState& state) {
    maybe_granted_ = state.granted;
    if (state.granted) {
      token_ = state.token;
      // After a long wait it is not known how old the grant is, so a renewal must tell.
      return driver().now() - entered_at_ < renewal_interval() ? hold(entered_at_) : confirm();
    }
    if (driver().now() < wait_end_) return enter_queue();
    Error held(Errc::kLockHeld, "another holds the lock: wait longer, or try again later");
    held.revision = state.token;
    not_acquired(std::move(held));
  }

  void confirm() {
    if (withdraw_.stop_requested()) return not_acquired(calls::cancelled());
    kv_.async_ask(
        request(LockRequest::Action::kRenew, renewal_interval()),
        [self = shared_from_this(), sent = driver().now()](const Result<LockState>& state) {
          if (state) return self->hold(sent);
          if (state.error().code == Errc::kLockLost) return self->enter_queue();
          self->try_again(state.error(), &State::confirm);
        });
  }

  void try_again(const Error& error, void (State::*step)()) {
    maybe_granted_ = maybe_granted_ || error.committed == Committed::kUnknown;
    const calls::Micros pause = calls::pause_after(driver(), failures_++);
    if (!calls::is_transient(error) || driver().now() + pause >= give_up_at_)
      return not_acquired(error);
    Callback<void> woken = [self = shared_from_this(), step](const Result<void>& slept) {
      slept ? std::invoke(step, *self) : self->not_acquired(slept.error());
    };
    kv_.async_sleep(pause,
                    kv_.cancellable(withdraw_.get_token(), Committed::kNo, std::move(woken)));
  }

  /// A node may need several steps to end a wait, each with a timeout of its own, so the caller is
  /// answered from here in time. A grant that comes later is given back.
  void watch_deadline() {
    const calls::Micros left = give_up_at_ + kLateAnswerGrace - driver().now();
    kv_.async_sleep(std::min(left, kDeadlineTimerMax),
                    [weak = weak_from_this(), left](const Result<void>& slept) {
                      if (const auto self = slept ? weak.lock() : nullptr)
                        self->deadline_timer_rang(left <= kDeadlineTimerMax);
                    });
  }

  void deadline_timer_rang(bool over) {
    std::unique_lock lock(mutex_);
    if (!acquired_) return;
    if (!over) return watch_deadline();
    const Callback<Lock> done = std::exchange(acquired_, nullptr);
    lock.unlock();
    withdraw_.request_stop();
    done(Error(Errc::kOutcomeUnknown, "the lock's partition did not answer in time: try again",
               Committed::kUnknown));
  }

  void not_acquired(Error error) {
    std::unique_lock lock(mutex_);
    if (driver_stops_) error = stopping();
    const Callback<Lock> done = std::exchange(acquired_, nullptr);
    StopHandle handle = std::move(stop_handle_);
    lock.unlock();
    if (token_ != 0) drop_grant(handle);
    if (maybe_granted_) error.committed = Committed::kUnknown;
    handle.reset();
    if (done) done(std::move(error));
  }

  void hold(calls::Micros since) {
    std::unique_lock lock(mutex_);
    if (driver_stops_ || !acquired_) {
      lock.unlock();
      return not_acquired(calls::cancelled());
    }
    const Callback<Lock> done = std::exchange(acquired_, nullptr);
    phase_ = Phase::kHeld;
    renewed(since);
    while_held(valid_until_ - driver().now(), &State::expire);
    lock.unlock();
    done(Lock(shared_from_this()));
  }

  // --- holding: all of these run under the mutex

  void renewed(calls::Micros since) {
    const calls::Micros ttl = options_.ttl;
    valid_until_ = since + ttl - ttl / kDriftParts;
    failures_ = 0;
    renewal_failure_.clear();
    while_held(since + renewal_interval() - driver().now(), &State::renew);
  }

  /// Timers cannot be cancelled, so they must not keep the state of a lock that was given back.
  void while_held(calls::Micros delay, void (State::*step)()) {
    kv_.async_sleep(delay, [weak = weak_from_this(), step](const Result<void>& slept) {
      const auto self = weak.lock();
      if (!self) return;
      const std::lock_guard lock(self->mutex_);
      if (self->phase_ != Phase::kHeld) return;
      slept ? std::invoke(step, *self) : self->lose(slept.error());
    });
  }

  void renew() {
    kv_.async_ask(
        request(LockRequest::Action::kRenew, renewal_interval()),
        [self = shared_from_this(), sent = driver().now()](const Result<LockState>& state) {
          const std::lock_guard lock(self->mutex_);
          // Once held() has said no it must never say yes again. expire() does the rest.
          if (self->held()) self->renewal_answered(sent, state);
        });
  }

  void renewal_answered(calls::Micros sent, const Result<LockState>& state) {
    if (state) {
      renewed(sent);
    } else if (state.error().code == Errc::kLockLost) {
      lose(state.error());
    } else {
      renewal_failure_ = " (" + state.error().message() + ")";
      while_held(std::min(calls::pause_after(driver(), failures_++), renewal_interval() / 4),
                 &State::renew);
    }
  }

  void expire() {
    const calls::Micros left = valid_until_ - driver().now();
    if (left > calls::Micros{0}) return while_held(left, &State::expire);
    drop_grant(std::move(stop_handle_));
    lose(Error(Errc::kLockLost, "the lock could not be renewed within its ttl" + renewal_failure_));
  }

  void lose(const Error& why) {
    stop_handle_.reset();
    if (std::exchange(phase_, Phase::kLost) == Phase::kHeld && options_.on_lost)
      options_.on_lost(why);
  }

  // --- giving back

  static Error stopping() { return {Errc::kShuttingDown, "the store or client is stopping"}; }

  /// A waiter leaves the queue. A holder is told first, so that the next cannot begin before that.
  void driver_stops() {
    const std::lock_guard lock(mutex_);
    driver_stops_ = true;
    withdraw_.request_stop();
    if (phase_ != Phase::kHeld) return;
    StopHandle handle = std::move(stop_handle_);
    (void)calls::guarded([this] { lose(stopping()); });
    drop_grant(std::move(handle));
  }

  /// Tries once to spare the next in the queue the rest of the ttl.
  void drop_grant(StopHandle handle) {
    kv_.async_ask(
        request(LockRequest::Action::kRelease, {}),
        [handle = std::move(handle)](const Result<LockState>&) mutable { handle.reset(); });
  }

  void send_release(calls::Micros deadline, unsigned failures, Callback<void> done) {
    kv_.async_ask(
        request(LockRequest::Action::kRelease, calls::time_until(driver(), deadline)),
        [=, self = shared_from_this(), done = std::move(done)](const Result<LockState>& state) {
          // The lock was held when the release began, so it was an earlier copy that ended it.
          if (state || state.error().code == Errc::kLockLost) return done({});
          const calls::Micros pause = calls::pause_after(self->driver(), failures);
          if (!calls::is_transient(state.error()) || self->driver().now() + pause >= deadline)
            return done(state.error());
          self->kv_.async_sleep(pause, [=](const Result<void>& slept) {
            slept ? self->send_release(deadline, failures + 1, done) : done(slept.error());
          });
        });
  }

  KeyValue kv_;
  const std::string name_;
  const LockOptions options_;
  const std::chrono::milliseconds timeout_;
  const calls::Micros wait_end_;
  const calls::Micros give_up_at_;
  std::stop_source withdraw_;  // ends the wait for the lock
  std::stop_callback<std::function<void()>> on_callers_stop_;

  // These change only before the lock is handed out.
  std::string contender_;
  calls::Micros entered_at_{0};
  bool maybe_granted_ = false;
  Revision token_ = 0;

  mutable std::recursive_mutex mutex_;
  Callback<Lock> acquired_;  // empty once the caller has its answer
  StopHandle stop_handle_;
  bool driver_stops_ = false;
  std::string renewal_failure_;
  Phase phase_ = Phase::kAcquiring;
  calls::Micros valid_until_{0};
  unsigned failures_ = 0;
};

Lock::Lock(std::shared_ptr<State> state) : state_(std::move(state)) {}

Lock::~Lock() {
  give_back();
}

Lock& Lock::operator=(Lock&& other) noexcept {
  if (this != &other) {
    give_back();
    state_ = std::move(other.state_);
  }
  return *this;
}

void Lock::give_back() noexcept {
  if (!state_) return;
  // Without memory for the request the lock ends with its ttl.
  (void)calls::guarded([this] {
    // If release() was refused because this thread must not wait, this sends the request.
    if (!release()) async_release(nullptr);
  });
}

Revision Lock::token() const {
  return fence().token;
}

Fence Lock::fence() const {
  return state_ ? state_->fence() : Fence();
}

bool Lock::held() const {
  return state_ && state_->held();
}

Result<void> Lock::release() {
  if (!state_) return {};
  const std::shared_ptr<State> state = state_;
  return calls::wait_for<void>(
      state->driver(), [&state](Callback<void>&& done) { state->release(std::move(done)); });
}

void Lock::async_release(Callback<void> done) {
  // The copy keeps the state alive, should a callback that runs at once destroy the lock.
  const std::shared_ptr<State> state = state_;
  if (!state) return calls::or_dropped(std::move(done))({});
  state->release(calls::handed_over(state->shared_driver(), std::move(done)));
}

Result<Lock> KeyValue::lock(std::string_view name, LockOptions options) {
  return calls::wait_for<Lock>(*driver_, [&](Callback<Lock>&& done) {
    std::make_shared<Lock::State>(*this, std::string(name), std::move(options))
        ->begin(std::move(done));
  });
}

void KeyValue::async_lock(std::string name, LockOptions options, Callback<Lock> done) {
  std::make_shared<Lock::State>(*this, std::move(name), std::move(options))
      ->begin(calls::handed_over(driver_, std::move(done)));
}

}  // namespace cairn::kv
