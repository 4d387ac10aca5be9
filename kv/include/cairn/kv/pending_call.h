// What <cairn/kv/async.h> keeps of a call until its completion handler has run. Programs do not
// name anything here.
#pragma once

#include <atomic>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/associated_cancellation_slot.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/cancellation_type.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/execution/blocking.hpp>
#include <boost/asio/execution/context.hpp>
#include <boost/asio/execution/executor.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/query.hpp>
#include <boost/asio/require.hpp>
#include <boost/asio/system_executor.hpp>
#include <concepts>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>
#include <unordered_map>
#include <utility>

#include "cairn/kv/error.h"
#include "cairn/kv/follower.h"
#include "cairn/kv/held_lease.h"
#include "cairn/kv/lock.h"
#include "cairn/kv/stoppable_calls.h"
#include "cairn/kv/watch.h"

namespace cairn::kv::detail {

inline Error call_cancelled(Committed committed = Committed::kNo) {
  return {Errc::kCancelled, "the call was cancelled", committed};
}

/// The part of a pending call that does not depend on the type of its handler.
class PendingCall : public std::enable_shared_from_this<PendingCall> {
 public:
  PendingCall() = default;
  PendingCall(const PendingCall&) = delete;
  PendingCall& operator=(const PendingCall&) = delete;
  virtual ~PendingCall() = default;

  /// Cancels the call and destroys its handler. Nothing uses the handler's executor afterwards.
  virtual void abandon() = 0;

  /// Returns the token that a cancellation stops.
  [[nodiscard]] std::stop_token stop_token() const { return stop_.get_token(); }

  /// Wraps a function of the caller's so that it does not run after a cancellation. The function
  /// may refer to a coroutine's frame, so abandon() waits for a run that has begun.
  template <class Returned, class... Arguments>
  auto guard(std::function<Returned(Arguments...)> function) {
    if (function) {
      function = [self = shared_from_this(), inner = std::move(function)](Arguments... arguments) {
        const std::lock_guard lock(self->mutex_);
        if (self->stop_.stop_requested()) throw Exception(call_cancelled());
        return inner(std::forward<Arguments>(arguments)...);
      };
    }
    return function;
  }
  /// Returns any other argument as it is.
  template <class Other>
  Other guard(Other other) {
    return other;
  }

 protected:
  std::mutex mutex_;
  std::stop_source stop_{std::nostopstate};
};

/// The calls whose handlers belong to one execution context. When the context is destroyed they are
/// abandoned, like Asio's own operations.
class PendingCalls final : public boost::asio::execution_context::service {
 public:
  static inline boost::asio::execution_context::id id;

  explicit PendingCalls(boost::asio::execution_context& owner) : service(owner) {}

  /// Returns false if the context is being destroyed.
  [[nodiscard]] bool add(PendingCall& call) {
    const std::lock_guard lock(mutex_);
    if (!shut_down_) calls_.emplace(&call, call.weak_from_this());
    return !shut_down_;
  }
  void remove(const PendingCall* call) {
    const std::lock_guard lock(mutex_);
    calls_.erase(call);
  }

 private:
  void shutdown() override {
    std::unique_lock lock(mutex_);
    shut_down_ = true;
    const auto open = std::exchange(calls_, {});
    lock.unlock();
    for (const auto& entry : open)
      if (const auto call = entry.second.lock()) call->abandon();
  }

  std::mutex mutex_;
  std::unordered_map<const PendingCall*, std::weak_ptr<PendingCall>> calls_;
  bool shut_down_ = false;
};

/// Returns null if the executor has no context that a program could destroy. The system executor is
/// not asked, because that would start its threads.
template <class Executor>
boost::asio::execution_context* context_of(const Executor& executor) {
  namespace asio = boost::asio;
  if constexpr (std::same_as<Executor, asio::any_io_executor>) {
    if (executor == asio::any_io_executor(asio::system_executor())) return nullptr;
  }
  constexpr bool kNamesContext = requires(asio::execution_context * context) {
    context = &asio::query(executor, asio::execution::context);
  };
  if constexpr (kNamesContext && !std::same_as<Executor, asio::system_executor>) {
    return &asio::query(executor, asio::execution::context);
  } else if constexpr (!asio::execution::is_executor<Executor>::value) {
    return &executor.context();
  } else {
    return nullptr;
  }
}

// The hand_over() overloads call the handler, on its executor. A call may be cancelled while its
// answer is queued there. Asio's `a || b` then discards the answer, which therefore must not
// consume a watch's batch, hold a lock or lease, or keep a follower running.

template <class T, class Handler>
void hand_over(Result<T> result, bool /*cancelled*/, Handler& handler) {
  std::move(handler)(std::move(result));
}

template <class Handler>
void hand_over(Result<Lock> lock, bool cancelled, Handler& handler) {
  if (!lock || !cancelled) {
    std::move(handler)(std::move(lock));
    return;
  }
  lock->async_release(nullptr);
  std::move(handler)(Result<Lock>(call_cancelled(Committed::kUnknown)));
}

template <class Handler>
void hand_over(Result<HeldLease> lease, bool cancelled, Handler& handler) {
  if (lease && cancelled) {
    lease->async_revoke(nullptr);
    lease = call_cancelled(Committed::kUnknown);
  }
  std::move(handler)(std::move(lease));
}

/// The reply to a request. `grantor` is set if a cancellation must give back what it grants.
template <class T>
struct Replied {
  T reply;
  std::shared_ptr<Driver> grantor;
};

template <class T, class Handler>
void hand_over(Result<Replied<T>> answer, bool cancelled, Handler& handler) {
  if (answer && answer->grantor && cancelled) {
    KeyValue kv(answer->grantor);
    give_grant_back(kv, answer->reply);
    answer = call_cancelled(Committed::kUnknown);
  }
  std::move(handler)(answer ? Result<T>(std::move(answer->reply)) : Result<T>(answer.error()));
}

template <class Handler>
void hand_over(Result<Follower> follower, bool cancelled, Handler& handler) {
  if (follower && cancelled) follower = call_cancelled();
  std::move(handler)(std::move(follower));
}

template <class Handler>
void hand_over(Result<Watch::Offer> offer, bool cancelled, Handler& handler) {
  const auto give = [&handler](Result<EventBatch> batch) { std::move(handler)(std::move(batch)); };
  if (!offer) return give(std::move(offer).error());
  cancelled ? give(call_cancelled()) : (*offer)(give);
}

/// Owns a completion handler from the start of its call until it is dispatched to its executor.
template <class Handler>
class PendingHandler final : public PendingCall {
 public:
  explicit PendingHandler(Handler&& handler)
      : waiting_(std::make_unique<Waiting>(std::move(handler))) {}

  /// Lets the handler's cancellation slot, the end of its context, and `given` stop the call.
  /// `given` is empty for a call that has no stop token in its options.
  void connect(bool writes, const std::optional<std::stop_token>& given) {
    using boost::asio::cancellation_type;
    auto slot = boost::asio::get_associated_cancellation_slot(waiting_->handler);
    if (given || slot.is_connected()) stop_ = std::stop_source();
    const auto stop = [source = stop_] { std::stop_source(source).request_stop(); };
    if (given && given->stop_possible()) on_stop_.emplace(*given, stop);
    if (slot.is_connected()) {
      slot.assign([stop, writes](cancellation_type type) {
        const auto taken = writes ? cancellation_type::terminal : cancellation_type::all;
        if ((type & taken) != cancellation_type::none) stop();
      });
    }
    if (boost::asio::execution_context* context = context_of(waiting_->work.get_executor())) {
      auto& calls = boost::asio::use_service<PendingCalls>(*context);
      registration_ = Registration(this, Unregister{&calls});
      if (!calls.add(*this)) abandon();
    }
  }

  /// Notes that the initiating function is about to return.
  void initiated() { initiator_ = std::thread::id(); }

  template <class T>
  void answer(Result<T> result) {
    // The handler may have run before dispatch() is done with the executor. Until then the mutex
    // and the registration delay the context's destruction, and the work guard keeps run() going.
    const std::lock_guard lock(mutex_);
    if (!waiting_) return;
    const Registration until_dispatched = std::move(registration_);
    const auto work = waiting_->work;
    auto complete = [waiting = std::move(waiting_), stop = stop_token(),
                     result = std::move(result)]() mutable {
      boost::asio::get_associated_cancellation_slot(waiting->handler).clear();
      detail::hand_over(std::move(result), stop.stop_requested(), waiting->handler);
    };
    if constexpr (kHasExecutor && kCanPost) {
      // A handler must not run inside its initiating function, or a loop of calls would recurse.
      if (initiator_.load() == std::this_thread::get_id()) {
        boost::asio::post(work.get_executor(), std::move(complete));
        return;
      }
    }
    boost::asio::dispatch(work.get_executor(), std::move(complete));
  }

  void abandon() override {
    stop_.request_stop();
    std::unique_ptr<Waiting> dropped;  // Destroyed after unlocking, as it may wait for the store.
    const std::lock_guard lock(mutex_);
    dropped = std::move(waiting_);
    registration_.reset();
  }

 private:
  using Executor = boost::asio::associated_executor_t<Handler>;
  /// Posting a handler without an executor would move it to Asio's system threads.
  static constexpr bool kHasExecutor =
      !std::same_as<Executor, boost::asio::associated_executor_t<void (*)()>>;
  /// The executor of an any_completion_handler can only dispatch.
  static constexpr bool kCanPost =
      !boost::asio::execution::is_executor<Executor>::value ||
      boost::asio::can_require<Executor, boost::asio::execution::blocking_t::never_t>::value;

  struct Waiting {
    explicit Waiting(Handler&& given)
        : work(boost::asio::get_associated_executor(given)), handler(std::move(given)) {}
    boost::asio::executor_work_guard<Executor> work;
    Handler handler;
  };
  struct Unregister {
    PendingCalls* calls;
    void operator()(const PendingCall* call) const { calls->remove(call); }
  };
  using Registration = std::unique_ptr<const PendingCall, Unregister>;

  Registration registration_{nullptr, Unregister{nullptr}};
  std::unique_ptr<Waiting> waiting_;
  std::atomic<std::thread::id> initiator_{std::this_thread::get_id()};
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
};

}  // namespace cairn::kv::detail
