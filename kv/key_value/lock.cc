// A lock that is acquired by requests, and then renewed and released by a Renewer.
#include "cairn/kv/lock.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

#include "cairn/kv/driver.h"
#include "cairn/kv/key_value.h"
#include "cairn/kv/stoppable_calls.h"
#include "kv/key_value/lost_claim.h"
#include "kv/key_value/renewer.h"
#include "kv/key_value/waiting.h"

namespace cairn::kv {
namespace {

constexpr std::chrono::milliseconds kLockWaitMax = std::chrono::hours{24};
/// The call gives up this much after its deadline, so a request that times out can still say why.
constexpr std::chrono::milliseconds kLateAnswerGrace{50};

}  // namespace

class Lock::State final : public calls::Renewer {
 public:
  State(const KeyValue& kv, std::string name, LockOptions options)
      : Renewer(kv, {"lock", Errc::kLockLost, options.ttl, options.timeout,
                     std::move(options.on_lost)}),
        name_(std::move(name)),
        options_(std::move(options)),
        wait_end_(calls::end_of_wait(driver(), options_.wait)),
        give_up_at_(wait_end_ + timeout_) {}

  void begin(Callback<Lock> done) {
    if (options_.timeout.over()) return done(calls::given_no_time());
    {
      const std::lock_guard lock(mutex_);
      acquired_ = std::move(done);
    }
    watch_for_stop();
    watch_cancellation();
    if (options_.wait) watch_deadline();
    enter_queue();
  }

  Fence fence() const { return {name_, token_}; }

 private:
  std::shared_ptr<State> shared() { return std::static_pointer_cast<State>(shared_from_this()); }

  void send_renewal(Timeout timeout, Callback<void> done) override {
    send(request(LockRequest::Action::kRenew, timeout), std::move(done));
  }
  void send_release(Timeout timeout, Callback<void> done) override {
    send(request(LockRequest::Action::kRelease, timeout), std::move(done));
  }
  void withdraw() override { withdraw_.request_stop(); }

  LockRequest request(LockRequest::Action action, Timeout timeout) const {
    return {.action = action, .name = name_, .token = token_, .timeout = timeout};
  }

  LockRequest acquisition() const {
    return {.action = LockRequest::Action::kAcquire,
            .name = name_,
            .value = options_.value,
            .ttl = options_.ttl,
            .idempotency_key = contender_};
  }

  void enter_queue() {
    // Make an idempotency key, so that a retry keeps its place in the queue or learns of its grant.
    contender_ = "lock-" + std::to_string(driver().random());
    contender_ += "-" + std::to_string(driver().random());
    entered_at_ = driver().now();
    acquire();
  }

  void acquire() {
    if (withdraw_.stop_requested()) return not_acquired(calls::cancelled());
    LockRequest asked = acquisition();
    asked.wait = calls::wait_until(driver(), wait_end_, kLockWaitMax);
    // Only a request that waits takes over the place of a lost attempt, and leaves the queue.
    if (maybe_granted_ && options_.wait != std::chrono::milliseconds{0})
      asked.wait = std::max(asked.wait, std::chrono::milliseconds{1});
    asked.timeout = calls::timeout_within(driver(), give_up_at_, timeout_);
    asked.stop = withdraw_.get_token();
    kv_.async_ask(std::move(asked), [self = shared()](const Result<LockState>& state) {
      state ? self->answered(*state) : self->try_again(state.error(), &State::acquire);
    });
  }

  void answered(const LockState& state) {
    // A refusal says nothing of an earlier attempt that may still arrive.
    maybe_granted_ = maybe_granted_ || state.granted || state.in_doubt;
    if (state.granted) {
      token_ = state.token;
      // After a long wait the grant's age is unknown, so confirm it by a renewal.
      return driver().now() - entered_at_ < renewal_interval() ? hold(entered_at_) : confirm();
    }
    if (driver().now() < wait_end_) return enter_queue();
    Error held(Errc::kLockHeld, "another holds the lock: wait longer, or try again later");
    held.revision = state.token;
    not_acquired(std::move(held));
  }

  void confirm() {
    if (withdraw_.stop_requested()) return not_acquired(calls::cancelled());
    KeyValue confirming = detail::stoppable(kv_, withdraw_.get_token());
    confirming.async_ask(request(LockRequest::Action::kRenew, renewal_interval()),
                         [self = shared(), sent = driver().now()](const Result<LockState>& state) {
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
    Callback<void> woken = [self = shared(), step](const Result<void>& slept) {
      slept ? std::invoke(step, *self) : self->not_acquired(slept.error());
    };
    kv_.async_sleep(pause,
                    kv_.cancellable(withdraw_.get_token(), Committed::kNo, std::move(woken)));
  }

  /// Answers the caller at the deadline, because a node may need several steps to end a wait, each
  /// with its own timeout. A grant that comes later is released.
  void watch_deadline() {
    const calls::Micros left = give_up_at_ + kLateAnswerGrace - driver().now();
    kv_.async_sleep(std::min(left, calls::kTimerMax),
                    [weak = std::weak_ptr(shared()), left](const Result<void>& slept) {
                      if (const auto self = slept ? weak.lock() : nullptr)
                        self->deadline_timer_rang(left <= calls::kTimerMax);
                    });
  }

  void deadline_timer_rang(bool over) {
    std::unique_lock lock(mutex_);
    if (!acquired_) return;
    if (!over) return watch_deadline();
    lock.unlock();
    give_up(Error(Errc::kOutcomeUnknown, "the lock's partition did not answer in time: try again",
                  Committed::kUnknown));
  }

  /// A node needs a majority to leave the queue, so the caller waits only briefly for it.
  void watch_cancellation() {
    on_callers_stop_.emplace(options_.stop, [this, weak = std::weak_ptr(shared())] {
      kv_.async_sleep(calls::kCancelGrace, [weak](const Result<void>& slept) {
        if (const auto self = slept ? weak.lock() : nullptr)
          self->give_up(calls::cancelled(Committed::kUnknown));
      });
      std::stop_source(withdraw_).request_stop();
    });
  }

  /// Answers the caller while a request is still in flight.
  void give_up(const Error& why) {
    std::unique_lock lock(mutex_);
    const Callback<Lock> done = std::exchange(acquired_, nullptr);
    lock.unlock();
    if (!done) return;
    withdraw_.request_stop();
    done(why);
  }

  void not_acquired(Error error) {
    std::unique_lock lock(mutex_);
    if (driver_stops_) error = stopping();
    const Callback<Lock> done = std::exchange(acquired_, nullptr);
    StopHandle handle = std::move(stop_handle_);
    lock.unlock();
    if (token_ != 0)
      drop_grant(handle);
    else if (maybe_granted_ && options_.stop.stop_requested())
      calls::withdraw_lost_claim(kv_, acquisition(), handle);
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
    begin_holding(since);
    lock.unlock();
    done(Lock(shared()));
  }

  const std::string name_;
  const LockOptions options_;
  const calls::Micros wait_end_;
  const calls::Micros give_up_at_;
  std::stop_source withdraw_;  // ends the wait for the lock
  std::optional<std::stop_callback<std::function<void()>>> on_callers_stop_;

  // These change only before the lock is handed out.
  std::string contender_;
  calls::Micros entered_at_{0};
  bool maybe_granted_ = false;
  Revision token_ = 0;
  unsigned failures_ = 0;

  Callback<Lock> acquired_ CAIRN_GUARDED_BY(mutex_);  // empty once the caller has its answer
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
  State::release_quietly(state_);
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
  return State::release(state_);
}

void Lock::async_release(Callback<void> done) {
  State::async_release(state_, std::move(done));
}

Result<Lock> KeyValue::lock(StringViewArg name, LockOptions options) {
  return calls::wait_for<Lock>(*driver_, [&](Callback<Lock>&& done) {
    std::make_shared<Lock::State>(*this, std::string(name), std::move(options))
        ->begin(std::move(done));
  });
}

namespace {

/// Acquires the lock and runs the task once. Returns nullopt if the task must be started again.
std::optional<Result<void>> run_task_once(KeyValue& kv, std::string_view name,
                                          const LockedTask& task, const LockOptions& options) {
  std::stop_source ends;
  const std::stop_callback on_callers_stop(options.stop, [ends]() mutable { ends.request_stop(); });
  LockOptions watched = options;
  watched.on_lost = [ends, on_lost = options.on_lost](const Error& why) mutable {
    ends.request_stop();
    if (on_lost) on_lost(why);
  };
  const Result<Lock> lock = kv.lock(name, std::move(watched));
  if (!lock) return Result<void>(lock.error());
  Result<void> ran = task(*lock, ends.get_token());
  if (options.stop.stop_requested()) return Result<void>(calls::cancelled(Committed::kUnknown));
  const bool is_overtaken = !lock->held() || (!ran && ran.error() == Errc::kStaleToken);
  if (is_overtaken || (!ran && calls::is_transient(ran.error()))) return std::nullopt;
  return ran;
}

}  // namespace

Result<void> KeyValue::run_with_lock(StringViewArg name, const LockedTask& task,
                                     const LockOptions& options) {
  if (!task) return Error(Errc::kBadRequest, "run_with_lock needs a task");
  for (unsigned failures = 0;; ++failures) {
    if (auto ended = run_task_once(*this, name, task, options)) return std::move(*ended);
    if (auto slept = sleep(calls::pause_after(*driver_, failures)); !slept) return slept;
  }
}

void KeyValue::async_lock(StringArg name, LockOptions options, Callback<Lock> done) {
  const auto state = std::make_shared<Lock::State>(*this, std::move(name), std::move(options));
  state->mark_asynchronous();
  state->begin(calls::handed_over(driver_, std::move(done)));
}

}  // namespace cairn::kv
