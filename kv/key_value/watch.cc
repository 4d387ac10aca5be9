// A watch as a series of long polls, each of which continues at the previous poll's cursor.
#include "cairn/kv/watch.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "cairn/kv/driver.h"
#include "cairn/kv/key_value.h"
#include "cairn/kv/stoppable_calls.h"
#include "kv/key_value/waiting.h"
#include "wal/port/mutex.h"

namespace cairn::kv {
namespace {

/// A poll ends after this time, so that a Client leaves a node that is cut off from its cluster.
constexpr std::chrono::milliseconds kPollMax = std::chrono::seconds{10};

/// Says whether the program must get this batch. Any other batch only moves the position.
bool has_news(const EventBatch& batch) {
  return !batch.events.empty() || batch.initial;
}

}  // namespace

/// The mutex is held while the watch's callback runs, so that cancel() can wait for it. It is
/// recursive because the callback may use its watch.
class Watch::State : public std::enable_shared_from_this<State> {
 public:
  State(const KeyValue& kv, WatchOptions options, Callback<EventBatch> on_batch)
      : kv_(detail::stoppable(calls::inner_of(kv), {})),
        options_(std::move(options)),
        on_batch_(std::move(on_batch)) {}

  /// Sends the first request, which does not wait. It checks the options and fixes what "from now
  /// on" means. With `plain`, `done` only wakes the caller, so it skips the program's executor.
  void begin(const KeyValue& caller, Callback<Watch> done, bool plain) {
    Callback<EventBatch> begun = [self = shared_from_this(),
                                  done = std::move(done)](Result<EventBatch> batch) {
      if (!batch) return done(batch.error());
      if (!has_news(*batch)) {
        self->move_to(std::move(batch->cursor));
      } else {
        const std::lock_guard lock(self->mutex_);
        self->ready_ = std::make_shared<EventBatch>(std::move(*batch));
      }
      done(Watch(self));
      if (self->on_batch_) self->follow();
    };
    calls::inner_of(caller).async_ask(EventsRequest{.watch = options_},
                                      plain ? std::move(begun) : for_program(std::move(begun)));
  }

  template <class T>
  [[nodiscard]] Callback<T> for_program(Callback<T> done) const {
    return calls::handed_over(kv_.driver(), std::move(done));
  }

  void next(const NextOptions& options, Callback<Offer> done) {
    const std::lock_guard lock(mutex_);
    if (on_batch_) return done(Error(Errc::kBadRequest, "this watch has a callback"));
    if (waiting_) return done(Error(Errc::kBadRequest, "another call waits on this watch"));
    if (options.timeout.over()) return done(calls::given_no_time());
    wait(options, std::move(done));
  }

  std::string cursor() const {
    const std::lock_guard lock(cursor_mutex_);
    if (!before_running_batch_) return options_.cursor;
    // While the callback runs, try_to_lock succeeds only on its thread, which gets the new cursor.
    const std::unique_lock in_callback(mutex_, std::try_to_lock);
    return in_callback ? options_.cursor : *before_running_batch_;
  }

  void cancel() {
    cancel_.request_stop();
    const std::lock_guard callback_has_ended(mutex_);
    if (const PollPtr under_way = poll_.lock()) under_way->stop.request_stop();
  }

  Driver& driver() const { return *kv_.driver(); }

 private:
  /// One wait for a batch. The caller's stop token or the watch's cancels it.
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
    std::chrono::milliseconds timeout{0};
    unsigned failures = 0;
    bool inside_call = false;  // under the mutex
    Callback<Offer> done;
  };
  using WaitPtr = std::shared_ptr<Wait>;

  /// A request for events. It continues when its wait is cancelled, and the next wait joins it.
  /// Otherwise waits that are shorter than a round trip would never get a batch.
  struct Poll {
    std::stop_source stop;
    calls::Micros end{0};
    std::chrono::milliseconds timeout{0};
    Callback<EventBatch> tell_wait;
  };
  using PollPtr = std::shared_ptr<Poll>;

  /// Sets the position, and returns the previous position.
  std::string move_to(std::string cursor) {
    const std::lock_guard lock(cursor_mutex_);
    return std::exchange(options_.cursor, std::move(cursor));
  }

  void note_running_batch(std::optional<std::string> cursor_before) {
    const std::lock_guard lock(cursor_mutex_);
    before_running_batch_ = std::move(cursor_before);
  }

  void follow() {
    const std::lock_guard lock(mutex_);
    Callback<Offer> deliver = [self = shared_from_this()](const Result<Offer>& offer) {
      const std::lock_guard in_callback(self->mutex_);
      if (self->cancel_.stop_requested()) return;
      if (!offer) return self->on_batch_(offer.error());
      self->note_running_batch(self->options_.cursor);
      const Result<void> ran = calls::guarded([&] { (*offer)(self->on_batch_); });
      self->note_running_batch(std::nullopt);
      ran ? self->follow() : self->on_batch_(ran.error());
    };
    wait({}, for_program(std::move(deliver)));
  }

  void wait(const NextOptions& options, Callback<Offer> done) CAIRN_REQUIRES(mutex_) {
    const auto one = std::make_shared<Wait>(options.stop, cancel_.get_token());
    one->end = calls::end_of_wait(driver(), options.wait);
    one->timeout = options.timeout.or_else(driver().timeout());
    one->done = std::move(done);
    waiting_ = true;
    if (ready_) return poll_after({}, one);
    one->inside_call = true;
    poll(one);
    one->inside_call = false;
  }

  void poll_after(calls::Micros pause, const WaitPtr& one) {
    Callback<void> woken = [self = shared_from_this(), one](const Result<void>& slept) {
      slept ? self->poll(one) : self->finish(*one, slept.error());
    };
    kv_.async_sleep(pause,
                    kv_.cancellable(one->stop.get_token(), Committed::kNo, std::move(woken)));
  }

  void poll(const WaitPtr& one) {
    std::unique_lock lock(mutex_);
    const bool stopped = one->stop.stop_requested();
    if (stopped || ready_) {
      Result<Offer> offer = stopped ? Result<Offer>(calls::cancelled()) : offer_of_ready();
      lock.unlock();
      return finish(*one, std::move(offer));
    }
    PollPtr request = poll_.lock();
    const bool joins = request && request->end <= one->end && request->timeout <= one->timeout;
    if (!joins) {
      if (request) request->stop.request_stop();
      poll_ = request = std::make_shared<Poll>();
      request->end = std::min<calls::Micros>(one->end, driver().now() + kPollMax);
      request->timeout = one->timeout;
    }
    request->tell_wait = kv_.cancellable<EventBatch>(
        one->stop.get_token(), Committed::kNo,
        [self = shared_from_this(), one, joins](Result<EventBatch> batch) {
          // After joining an earlier request, poll again: that request may have missed newer
          // writes.
          joins ? self->poll(one) : self->polled(one, std::move(batch));
        });
    if (joins) return;
    EventsRequest asked{
        .watch = options_,
        .wait = calls::wait_until(driver(), one->end, kPollMax),
        .timeout = calls::timeout_within(driver(), one->end + one->timeout, one->timeout),
        .stop = request->stop.get_token()};
    lock.unlock();
    kv_.async_ask(std::move(asked), [self = shared_from_this(), request](Result<EventBatch> batch) {
      self->answered(request, std::move(batch));
    });
  }

  /// Keeps a poll's events until they are handed out, even if the wait has ended.
  void answered(const PollPtr& request, Result<EventBatch> batch) {
    std::unique_lock lock(mutex_);
    if (poll_.lock() != request) return;
    poll_.reset();
    if (batch && !has_news(*batch))
      move_to(batch->cursor);
    else if (batch)
      ready_ = std::make_shared<EventBatch>(std::exchange(*batch, {}));
    const Callback<EventBatch> tell_wait = std::move(request->tell_wait);
    lock.unlock();
    tell_wait(std::move(batch));
  }

  void polled(const WaitPtr& one, Result<EventBatch> batch) {
    std::unique_lock lock(mutex_);
    // Answer from a later callback. Asio queues an answer that is given during the initiating call,
    // and another awaitable that is joined to it by Asio's `||` could overtake it in that queue.
    if (ready_ && one->inside_call) return poll_after({}, one);
    const bool decided = ready_ || one->stop.stop_requested();
    lock.unlock();
    if (decided) return poll(one);
    const calls::Micros left = one->end - driver().now();
    const bool over = left <= calls::Micros{0};
    if (!batch && !over && calls::is_transient(batch.error()))
      return poll_after(std::min(left, calls::pause_after(driver(), one->failures++)), one);
    if (!batch) return finish(*one, batch.error());
    if (over) return finish(*one, Offer([empty = *batch](const auto& take) { take(empty); }));
    one->failures = 0;
    poll(one);
  }

  void finish(Wait& one, Result<Offer> offer) {
    {
      const std::lock_guard lock(mutex_);
      waiting_ = false;
    }
    std::exchange(one.done, nullptr)(std::move(offer));
  }

  Offer offer_of_ready() CAIRN_REQUIRES(mutex_) {
    return [self = shared_from_this(), batch = ready_](const Callback<EventBatch>& take) {
      self->hand_out(batch, take);
    };
  }

  /// Gives a batch to the program. Only this function moves the position past events.
  void hand_out(const std::shared_ptr<EventBatch>& batch, const Callback<EventBatch>& take) {
    std::unique_lock lock(mutex_);
    if (ready_ != batch) {
      lock.unlock();
      return take(Error(Errc::kBadRequest, "another call on this watch has taken the batch"));
    }
    ready_.reset();
    const std::string behind = batch->cursor;
    std::string before = move_to(behind);
    lock.unlock();
    try {
      take(std::move(*batch));
    } catch (...) {
      lock.lock();
      // Go back before the batch, unless the callback had finished with it and asked for the next.
      const bool went_on = waiting_ || ready_ || !poll_.expired() || options_.cursor != behind;
      if (!went_on) move_to(std::move(before));
      throw;
    }
  }

  KeyValue kv_;
  std::stop_source cancel_;
  mutable port::RecursiveMutex mutex_;
  WatchOptions options_;  // its cursor is the position after what has been handed out
  const Callback<EventBatch> on_batch_;
  /// Events that have come and are not handed out yet.
  std::shared_ptr<EventBatch> ready_ CAIRN_GUARDED_BY(mutex_);
  /// The poll in flight; none while a batch is ready.
  std::weak_ptr<Poll> poll_ CAIRN_GUARDED_BY(mutex_);
  bool waiting_ CAIRN_GUARDED_BY(mutex_) = false;
  /// Guards the position for cursor(), which must not wait for `mutex_`: the callback may be
  /// waiting for the caller of cursor(). A change of the position takes both mutexes.
  mutable port::Mutex cursor_mutex_;
  // The previous position, while the callback runs.
  std::optional<std::string> before_running_batch_ CAIRN_GUARDED_BY(cursor_mutex_);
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

// NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is public.
Result<EventBatch> Watch::next(NextOptions options) {
  if (!state_) return calls::cancelled();
  const std::shared_ptr<State> state = state_;
  return calls::wait_for<EventBatch>(state->driver(), [&](Callback<EventBatch>&& done) {
    state->next(options, [done = std::move(done)](const Result<Offer>& offer) {
      offer ? (*offer)(done) : done(offer.error());
    });
  });
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is public.
void Watch::async_next(NextOptions options, Callback<EventBatch> done) {
  async_offer(options, [done = calls::or_dropped(std::move(done))](const Result<Offer>& offer) {
    offer ? (*offer)(done) : done(offer.error());
  });
}

void Watch::async_offer(const NextOptions& options, Callback<Offer> done) {
  done = calls::or_dropped(std::move(done));
  // The copy keeps the state alive, should a callback that runs at once destroy the watch.
  const std::shared_ptr<State> state = state_;
  state ? state->next(options, state->for_program(std::move(done))) : done(calls::cancelled());
}

std::string Watch::cursor() const {
  return state_ ? state_->cursor() : std::string();
}

void Watch::cancel() {
  if (const std::shared_ptr<State> state = state_) state->cancel();
}

Result<Watch> KeyValue::watch(WatchOptions options) const {
  return watch(std::move(options), nullptr);
}

Result<Watch> KeyValue::watch(WatchOptions options, Callback<EventBatch> on_batch) const {
  return calls::wait_for<Watch>(*driver_, [&](Callback<Watch>&& done) {
    std::make_shared<Watch::State>(*this, std::move(options), std::move(on_batch))
        ->begin(*this, std::move(done), true);
  });
}

void KeyValue::async_watch(WatchOptions options, Callback<EventBatch> on_batch,
                           Callback<Watch> done) const {
  std::make_shared<Watch::State>(*this, std::move(options), std::move(on_batch))
      ->begin(*this, calls::or_dropped(std::move(done)), false);
}

}  // namespace cairn::kv
