// A watch as a series of long polls, each of which goes on behind the cursor of the one before.
#include "cairn/kv/watch.h"

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "cairn/kv/driver.h"
#include "cairn/kv/key_value.h"
#include "kv/calls/waiting.h"

namespace cairn::kv {
namespace {

/// A poll ends after so long, so that a Client leaves a node that is cut off from its cluster.
constexpr std::chrono::milliseconds kPollMax = std::chrono::seconds{10};

}  // namespace

/// The mutex is held while the watch's callback runs, so that cancel() can wait for it. It is
/// recursive because the callback may use its watch.
class Watch::State : public std::enable_shared_from_this<State> {
 public:
  State(const KeyValue& kv, WatchOptions options, Callback<EventBatch> on_batch)
      : kv_(kv), options_(std::move(options)), on_batch_(std::move(on_batch)) {}

  /// The first request does not wait. It checks the options and fixes what "from now on" means.
  void begin(Callback<Watch> done) {
    kv_.async_ask(EventsRequest{.watch = options_},
                  [self = shared_from_this(), done = std::move(done)](Result<EventBatch> batch) {
                    if (!batch) return done(batch.error());
                    if (batch->events.empty())
                      self->options_.cursor = std::move(batch->cursor);
                    else
                      self->first_ = std::move(*batch);
                    done(Watch(self));
                    if (self->on_batch_) self->follow();
                  });
  }

  void next(const NextOptions& options, Callback<EventBatch> done) {
    const std::lock_guard lock(mutex_);
    if (on_batch_) return done(Error(Errc::kBadRequest, "this watch has a callback"));
    if (waiting_) return done(Error(Errc::kBadRequest, "another call waits on this watch"));
    wait(options, std::move(done));
  }

  std::string cursor() const {
    const std::lock_guard lock(mutex_);
    return options_.cursor;
  }

  void cancel() {
    cancel_.request_stop();
    const std::lock_guard callback_has_ended(mutex_);
  }

  Driver& driver() const { return *kv_.driver(); }

 private:
  /// One wait for a batch, which ends with a stop of the caller's or of the watch.
  struct Wait {
    struct Stop {
      std::stop_source source;
      void operator()() { source.request_stop(); }
    };
    Wait(const std::stop_token& caller, const std::stop_token& watch)
        : by_caller(caller, Stop{stop}), by_watch(watch, Stop{stop}) {}

    std::stop_source stop;
    std::stop_callback<Stop> by_caller;
    std::stop_callback<Stop> by_watch;
    calls::Micros end{0};
    unsigned failures = 0;
    Callback<EventBatch> done;
  };
  using WaitPtr = std::shared_ptr<Wait>;

  void follow() {
    const std::lock_guard lock(mutex_);
    wait({}, [self = shared_from_this()](Result<EventBatch> batch) {
      const std::lock_guard in_callback(self->mutex_);
      if (self->cancel_.stop_requested()) return;
      const bool goes_on = batch.has_value();
      const Result<void> ran = calls::guarded([&] { self->on_batch_(std::move(batch)); });
      if (goes_on) ran ? self->follow() : self->on_batch_(ran.error());
    });
  }

  void wait(const NextOptions& options, Callback<EventBatch> done) {
    const auto one = std::make_shared<Wait>(options.stop, cancel_.get_token());
    one->end = calls::end_of_wait(driver(), options.wait);
    one->done = std::move(done);
    waiting_ = true;
    first_ ? poll_after({}, one) : poll(one);
  }

  void poll_after(calls::Micros pause, const WaitPtr& one) {
    Callback<void> woken = [self = shared_from_this(), one](const Result<void>& slept) {
      slept ? self->poll(one) : self->finish(*one, slept.error());
    };
    kv_.async_sleep(pause,
                    kv_.cancellable(one->stop.get_token(), Committed::kNo, std::move(woken)));
  }

  void poll(const WaitPtr& one) {
    if (one->stop.stop_requested()) return finish(*one, calls::cancelled());
    if (auto first = std::exchange(first_, std::nullopt)) return finish(*one, std::move(*first));
    const std::stop_token stop = one->stop.get_token();
    Callback<EventBatch> answered = [self = shared_from_this(), one](Result<EventBatch> batch) {
      self->polled(one, std::move(batch));
    };
    kv_.async_ask(EventsRequest{.watch = options_,
                                .wait = calls::wait_until(driver(), one->end, kPollMax),
                                .stop = stop},
                  kv_.cancellable(stop, Committed::kNo, std::move(answered)));
  }

  void polled(const WaitPtr& one, Result<EventBatch> batch) {
    const bool over = driver().now() >= one->end;
    if (!batch && !over && calls::is_transient(batch.error()))
      return poll_after(calls::pause_after(driver(), one->failures++), one);
    if (!batch || over || !batch->events.empty()) return finish(*one, std::move(batch));
    one->failures = 0;
    {
      const std::lock_guard lock(mutex_);
      options_.cursor = std::move(batch->cursor);
    }
    poll(one);
  }

  void finish(Wait& one, Result<EventBatch> batch) {
    {
      const std::lock_guard lock(mutex_);
      if (batch) options_.cursor = batch->cursor;
      waiting_ = false;
    }
    std::exchange(one.done, nullptr)(std::move(batch));
  }

  KeyValue kv_;
  std::stop_source cancel_;
  mutable std::recursive_mutex mutex_;
  WatchOptions options_;  // only the one wait that is under way changes its cursor
  const Callback<EventBatch> on_batch_;
  std::optional<EventBatch> first_;  // what the first request found, until it is taken
  bool waiting_ = false;
};

Watch::Watch(std::shared_ptr<State> state) : state_(std::move(state)) {}

Watch::~Watch() {
  cancel();
}

Watch& Watch::operator=(Watch&& other) noexcept {
  if (this != &other) {
    cancel();
    state_ = std::move(other.state_);
  }
  return *this;
}

Result<EventBatch> Watch::next(NextOptions options) {
  if (!state_) return calls::cancelled();
  return calls::wait_for<EventBatch>(state_->driver(), [&](Callback<EventBatch>&& done) {
    state_->next(options, std::move(done));
  });
}

void Watch::async_next(NextOptions options, Callback<EventBatch> done) {
  done = calls::or_dropped(std::move(done));
  // The copy keeps the state alive, should a callback that runs at once destroy the watch.
  const std::shared_ptr<State> state = state_;
  state ? state->next(options, std::move(done)) : done(calls::cancelled());
}

std::string Watch::cursor() const {
  return state_ ? state_->cursor() : std::string();
}

void Watch::cancel() {
  if (const std::shared_ptr<State> state = state_) state->cancel();
}

Result<Watch> KeyValue::watch(WatchOptions options) {
  return watch(std::move(options), nullptr);
}

Result<Watch> KeyValue::watch(WatchOptions options, Callback<EventBatch> on_batch) {
  return calls::wait_for<Watch>(*driver_, [&](Callback<Watch>&& done) {
    async_watch(std::move(options), std::move(on_batch), std::move(done));
  });
}

void KeyValue::async_watch(WatchOptions options, Callback<EventBatch> on_batch,
                           Callback<Watch> done) {
  std::make_shared<Watch::State>(*this, std::move(options), std::move(on_batch))
      ->begin(calls::or_dropped(std::move(done)));
}

}  // namespace cairn::kv
