// A follower is a series of long polls with initial items. Unlike a watch it also tracks empty
// batches, and cuts its poll short while a barrier (a sync() or wait_for() call) waits for
// progress.
#include "cairn/kv/follower.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>
#include <vector>

#include "cairn/kv/driver.h"
#include "cairn/kv/key_value.h"
#include "cairn/kv/stoppable_calls.h"
#include "kv/key_value/waiting.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class Follower::State : public std::enable_shared_from_this<State> {
 public:
  State(const KeyValue& kv, FollowOptions keys, FollowCallbacks callbacks)
      : kv_(detail::stoppable(calls::inner_of(kv), requests_.get_token())),
        keys_{.key = std::move(keys.key),
              .prefix = std::move(keys.prefix),
              .start = std::move(keys.start),
              .end = std::move(keys.end),
              .bytes_max = keys.bytes_max},
        callbacks_(std::move(callbacks)) {}

  /// Sends the first poll, to check the options. With `plain`, `done` only wakes the caller, so it
  /// skips the program's executor. The load begins after `done`, which drops the follower if the
  /// call was cancelled.
  void begin(const KeyValue& caller, Callback<Follower> done, bool plain) {
    Callback<EventBatch> begun = [self = shared_from_this(),
                                  done = std::move(done)](Result<EventBatch> batch) {
      if (!batch) return done(batch.error());
      {
        const std::lock_guard lock(self->mutex_);
        self->first_batch_ = std::move(*batch);
      }
      try {
        done(Follower(self));
      } catch (...) {
        self->begin_load();  // The program may have kept the follower.
        throw;
      }
      self->begin_load();
    };
    if (!plain) begun = calls::handed_over(kv_.driver(), std::move(begun));
    if (!callbacks_.reset || !callbacks_.apply)
      return answer_later(std::move(begun),
                          Error(Errc::kBadRequest, "follow needs both reset and apply"));
    calls::inner_of(caller).async_ask(next_poll(), std::move(begun));
  }

  /// Waits until the follower has reached `revision`, or by default the present revision.
  Result<Revision> wait(std::optional<Revision> revision, Timeout timeout) {
    if (const Result<FollowerStatus> now = status(); now && has_reached(*now, revision))
      return now->revision;
    if (is_in_callback())
      return Error(Errc::kBadRequest, "a follower's callback cannot wait for that follower");
    return calls::wait_for<Revision>(driver(), [&](Callback<Revision>&& done) {
      if (driver().inner()) begin_load();  // On an executor, the caller may still be inside `done`.
      add_barrier(revision, timeout, std::move(done));
    });
  }

  void async_wait(std::optional<Revision> revision, Timeout timeout, Callback<Revision> done) {
    if (driver().inner()) begin_load();
    add_barrier(revision, timeout, calls::handed_over(kv_.driver(), std::move(done)));
  }

  Result<FollowerStatus> status() const {
    const std::lock_guard lock(mutex_);
    if (ended_) return *ended_;
    return status_;
  }

  void cancel() {
    end(calls::cancelled());
    const std::lock_guard callback_has_ended(callback_mutex_);
  }

 private:
  /// A poll ends after this time, so that a Client leaves a node that is cut off from its cluster.
  static constexpr std::chrono::milliseconds kLongPoll = std::chrono::seconds{10};
  /// How long a poll waits if sync() or wait_for() is pending and the last poll made no progress.
  static constexpr std::chrono::milliseconds kShortPoll{10};

  struct Barrier {
    std::optional<Revision> revision;  // empty until the present revision is known
    Callback<Revision> done;
  };

  static bool has_reached(const FollowerStatus& status, std::optional<Revision> revision) {
    return status.loaded && revision && status.revision >= *revision;
  }

  Driver& driver() const { return *kv_.driver(); }

  [[nodiscard]] bool is_in_callback() {
    const std::unique_lock lock(callback_mutex_, std::try_to_lock);
    return lock && applying_;
  }

  /// Answers on the driver's thread, where no lock is held and no poll depends on the callback.
  template <class T>
  void answer_later(Callback<T> done, const Error& error) {
    kv_.async_sleep({}, [done = std::move(done), error](const Result<void>&) { done(error); });
  }

  // --- polls: one step follows another, so `cursor_` and `failures_` need no lock ---------------

  EventsRequest next_poll() {
    const std::lock_guard lock(mutex_);
    const bool awaited = std::ranges::any_of(
        barriers_, [](const auto& one) { return one.second.revision.has_value(); });
    EventsRequest asked{.watch = keys_, .wait = stalled_ ? kShortPoll : kShortPoll.zero()};
    asked.watch.initial = true;
    asked.watch.cursor = cursor_;
    if (awaited || !status_.loaded || cursor_.empty()) return asked;
    long_poll_ = std::stop_source();
    asked.wait = kLongPoll;
    asked.stop = long_poll_.get_token();
    if (ended_) long_poll_.request_stop();
    return asked;
  }

  void begin_load() {
    std::unique_lock lock(mutex_);
    std::optional<EventBatch> batch = std::exchange(first_batch_, std::nullopt);
    if (!batch || ended_) return;
    lock.unlock();
    polled(std::move(*batch));
  }

  void poll() {
    if (!status()) return;
    kv_.async_ask(next_poll(), [self = shared_from_this()](Result<EventBatch> batch) {
      self->polled(std::move(batch));
    });
  }

  void polled(Result<EventBatch> batch) {
    if (!batch) return poll_failed(batch.error());
    failures_ = 0;
    if (batch->events.empty() && !batch->initial) return move_past(*batch);
    driver().hand_over(
        [self = shared_from_this(), news = std::move(*batch)] { self->apply(news); });
  }

  void poll_failed(const Error& error) {
    if (error.code == Errc::kCancelled) return poll();
    if (error.code == Errc::kCompacted)
      cursor_.clear();
    else if (!calls::is_transient(error))
      return end(error);
    kv_.async_sleep(calls::pause_after(driver(), failures_++),
                    [self = shared_from_this()](const Result<void>& slept) {
                      slept ? self->poll() : self->end(slept.error());
                    });
  }

  void apply(const EventBatch& batch) {
    std::unique_lock in_callback(callback_mutex_);
    const bool begins_load = cursor_.empty();
    {
      const std::lock_guard lock(mutex_);
      if (ended_) return;
      if (begins_load) status_ = {.loads = status_.loads + 1};
    }
    applying_ = true;
    const Result<void> ran = calls::guarded([&] {
      if (begins_load) callbacks_.reset();
      if (status()) callbacks_.apply(batch);
    });
    applying_ = false;
    in_callback.unlock();
    ran ? move_past(batch) : end(ran.error());
  }

  void move_past(const EventBatch& batch) {
    cursor_ = batch.cursor;
    {
      const std::lock_guard lock(mutex_);
      stalled_ = !barriers_.empty() && !batch.initial && batch.revision <= status_.revision;
      status_.loaded = !(batch.initial && batch.more);
      status_.revision = std::max(status_.revision, batch.revision);
      load_batches_ += batch.initial ? 1 : 0;
    }
    open_barriers();
    poll();
  }

  void end(const Error& error) {
    std::unique_lock lock(mutex_);
    if (ended_) return;
    ended_ = error;
    auto waiting = std::exchange(barriers_, {});
    std::stop_source under_way = long_poll_;
    lock.unlock();
    under_way.request_stop();
    requests_.request_stop();
    for (auto& [id, barrier] : waiting) answer_later(std::move(barrier.done), error);
  }

  // --- barriers ---------------------------------------------------------------------------------

  void add_barrier(std::optional<Revision> revision, Timeout timeout, Callback<Revision> done) {
    std::unique_lock lock(mutex_);
    if (ended_ || timeout.over()) {
      const Error refusal = ended_.value_or(calls::given_no_time());
      lock.unlock();
      return answer_later(std::move(done), refusal);
    }
    const std::uint64_t id = ++last_barrier_;
    barriers_.emplace(id, Barrier{revision, std::move(done)});
    const bool reached = has_reached(status_, revision);
    const std::uint64_t load_batches = load_batches_;
    lock.unlock();
    if (reached) return open_barriers();
    expire_barrier(id, timeout, load_batches);
    locate_barrier(id, revision, timeout);
  }

  /// Finds the revision that a barrier waits for, by starting a watch. A watch from now on begins
  /// after every write that was answered. A watch after a revision makes its partitions reach that
  /// revision, even if another partition has given it out.
  void locate_barrier(std::uint64_t id, std::optional<Revision> revision, Timeout timeout) {
    EventsRequest asked{.watch = keys_, .timeout = timeout};
    asked.watch.after = revision;
    asked.watch.bytes_max = 1;
    kv_.async_ask(std::move(asked),
                  [self = shared_from_this(), id, revision](const Result<EventBatch>& batch) {
                    if (!batch && !(revision && batch.error().code == Errc::kCompacted))
                      return self->fail_barrier(id, batch.error());
                    self->hurry_to(id, revision ? *revision : batch->revision);
                  });
  }

  void hurry_to(std::uint64_t id, Revision revision) {
    std::unique_lock lock(mutex_);
    const auto found = barriers_.find(id);
    if (found == barriers_.end()) return;
    found->second.revision = revision;
    const bool reached = has_reached(status_, revision);
    std::stop_source under_way = long_poll_;
    lock.unlock();
    reached ? open_barriers() : void(under_way.request_stop());
  }

  void expire_barrier(std::uint64_t id, Timeout timeout, std::uint64_t load_batches) {
    const auto due = [weak = weak_from_this(), id, timeout,
                      load_batches](const Result<void>& slept) {
      const std::shared_ptr<State> self = weak.lock();
      if (!self) return;
      if (!slept) return self->fail_barrier(id, slept.error());
      std::unique_lock lock(self->mutex_);
      const std::uint64_t loaded_since = self->load_batches_ - load_batches;
      if (!self->barriers_.contains(id)) return;
      lock.unlock();
      if (loaded_since != 0 && std::chrono::milliseconds(timeout).count() == 0)
        return self->expire_barrier(id, timeout, load_batches + loaded_since);
      self->fail_barrier(id, Error(Errc::kTimeout, "the follower has not caught up in time"));
    };
    kv_.async_sleep(timeout.or_else(driver().timeout()), due);
  }

  void fail_barrier(std::uint64_t id, const Error& error) {
    std::unique_lock lock(mutex_);
    auto taken = barriers_.extract(id);
    lock.unlock();
    if (taken) answer_later(std::move(taken.mapped().done), error);
  }

  void open_barriers() {
    std::vector<Callback<Revision>> passing;
    std::unique_lock lock(mutex_);
    const Revision revision = status_.revision;
    for (auto at = barriers_.begin(); at != barriers_.end();) {
      const bool passes = has_reached(status_, at->second.revision);
      if (passes) passing.push_back(std::move(at->second.done));
      at = passes ? barriers_.erase(at) : std::next(at);
    }
    lock.unlock();
    for (Callback<Revision>& done : passing)
      kv_.async_sleep({},
                      [done = std::move(done), revision](const Result<void>&) { done(revision); });
  }

  std::stop_source requests_;  // stopped when the follower ends
  KeyValue kv_;
  const WatchOptions keys_;
  const FollowCallbacks callbacks_;
  std::string cursor_;  // empty until a load has begun
  unsigned failures_ = 0;

  /// Held while a callback runs. It is recursive because a callback may cancel its follower.
  port::RecursiveMutex callback_mutex_;
  bool applying_ CAIRN_GUARDED_BY(callback_mutex_) = false;

  /// Never held during a call.
  mutable port::Mutex mutex_;
  std::optional<EventBatch> first_batch_ CAIRN_GUARDED_BY(mutex_);  // until the load begins
  FollowerStatus status_ CAIRN_GUARDED_BY(mutex_);
  std::optional<Error> ended_ CAIRN_GUARDED_BY(mutex_);
  std::stop_source long_poll_ CAIRN_GUARDED_BY(mutex_);
  /// sync() or wait_for() waits, and the last poll made no progress.
  bool stalled_ CAIRN_GUARDED_BY(mutex_) = false;
  std::uint64_t load_batches_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::map<std::uint64_t, Barrier> barriers_ CAIRN_GUARDED_BY(mutex_);
  std::uint64_t last_barrier_ CAIRN_GUARDED_BY(mutex_) = 0;
};

Follower::Follower(std::shared_ptr<State> state) : state_(std::move(state)) {}

Follower::~Follower() {
  cancel();
}

Follower& Follower::operator=(Follower&& other) noexcept {
  if (this != &other) {
    cancel();
    state_ = std::move(other.state_);
  }
  return *this;
}

Result<Revision> Follower::sync(Timeout timeout) {
  const std::shared_ptr<State> state = state_;
  return state ? state->wait(std::nullopt, timeout) : calls::cancelled();
}

Result<Revision> Follower::wait_for(Revision revision, Timeout timeout) {
  const std::shared_ptr<State> state = state_;
  return state ? state->wait(revision, timeout) : calls::cancelled();
}

void Follower::async_sync(Timeout timeout, Callback<Revision> done) {
  if (const std::shared_ptr<State> state = state_)
    return state->async_wait(std::nullopt, timeout, std::move(done));
  if (done) done(calls::cancelled());
}

void Follower::async_wait_for(Revision revision, Timeout timeout, Callback<Revision> done) {
  if (const std::shared_ptr<State> state = state_)
    return state->async_wait(revision, timeout, std::move(done));
  if (done) done(calls::cancelled());
}

Result<FollowerStatus> Follower::status() const {
  return state_ ? state_->status() : calls::cancelled();
}

void Follower::cancel() {
  if (const std::shared_ptr<State> state = state_) state->cancel();
}

Result<Follower> KeyValue::follow(FollowOptions keys, FollowCallbacks callbacks) const {
  return calls::wait_for<Follower>(*driver_, [&](Callback<Follower>&& done) {
    std::make_shared<Follower::State>(*this, std::move(keys), std::move(callbacks))
        ->begin(*this, std::move(done), true);
  });
}

void KeyValue::async_follow(FollowOptions keys, FollowCallbacks callbacks,
                            Callback<Follower> done) const {
  std::make_shared<Follower::State>(*this, std::move(keys), std::move(callbacks))
      ->begin(*this, calls::or_dropped(std::move(done)), false);
}

}  // namespace cairn::kv
