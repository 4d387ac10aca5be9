// One answer for each call, whatever happens to it on the way: a dropped task, a stopped loop, an
// exception. The promise is kept by a destructor.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include "cairn/kv/item.h"
#include "kv/store/host/host.h"
#include "kv/store/host/spin.h"
#include "wal/port/threads.h"

namespace cairn::kv {

/// The answer to whatever a forked child asks of its parent's store or client.
inline Error forked_away() {
  return Error(
      Errc::kBadRequest,
      "this process was forked after that was opened, and has none of its threads: open it "
      "after fork() or daemon()");
}

/// The answer to a call that the store has dropped.
inline Error dropped_by_stop(Committed committed) {
  return Error(committed == Committed::kUnknown ? Errc::kOutcomeUnknown : Errc::kShuttingDown,
               "the store has stopped", committed);
}

[[nodiscard]] inline Error in_programs_terms(const Host& host, Error error) {
  error.detail = host.in_programs_terms(std::move(error.detail));
  return host.final_if_stopped(std::move(error));
}

/// Owns a caller's callback and sees that it runs once. Handed on by shared_ptr, since tasks are
/// copyable; whoever drops the last copy without an answer gives one.
template <class T>
class OneAnswer {
 public:
  /// `embedder`: whose callback it is, if it is not our own (see Host::call_out).
  /// `only_wakes`: it runs none of the program's code, so a borrowed turn may call it.
  OneAnswer(Callback<T> done, Committed if_dropped, Host* embedder = nullptr,
            bool only_wakes = false)
      : done_(std::move(done)),
        embedder_(embedder),
        dropped_(if_dropped),
        only_wakes_(only_wakes) {}
  OneAnswer(const OneAnswer&) = delete;
  OneAnswer& operator=(const OneAnswer&) = delete;
  ~OneAnswer() {
    if (done_) give(dropped_by_stop(begun_ ? dropped_ : Committed::kNo));
  }

  /// The node has been asked: from now on a write that gets lost may have taken effect.
  void begin() { begun_ = true; }
  /// Lets the answer end `call`.
  void count_as(CallMetrics::Call call) { call_ = call; }
  /// Again: nothing.
  void give(Result<T> result) {
    if (!done_) return;
    std::exchange(call_, {}).end(result ? std::nullopt : std::optional(result.error().code));
    // No answer overtakes a callback or a log line that has been deferred.
    if (net::AsioLoop::has_deferred() ||
        (embedder_ != nullptr && !only_wakes_ && net::AsioLoop::in_borrowed_turn()))
      return defer(std::move(result));
    if (!result && embedder_ != nullptr)
      result = in_programs_terms(*embedder_, std::move(result).error());
    auto done = std::exchange(done_, nullptr);
    if (embedder_ == nullptr || only_wakes_) {
      done(std::move(result));
    } else {
      embedder_->call_out([&] {
        done(std::move(result));
        done = nullptr;  // what it holds is the program's, too
      });
    }
  }

 private:
  /// The callback moves last, so that it is still here if memory runs out.
  void defer(Result<T>&& result) {
    const auto later = std::make_shared<OneAnswer>(nullptr, dropped_, embedder_);
    net::AsioLoop::defer([later, kept = std::make_shared<Result<T>>(std::move(result))] {
      later->give(std::move(*kept));
    });
    later->done_.swap(done_);
  }

  Callback<T> done_;
  CallMetrics::Call call_;
  Host* const embedder_;
  Committed dropped_;
  const bool only_wakes_;
  bool begun_ = false;
};

/// Where a plain call waits. Lives on the caller's stack.
template <class T>
class Latch {
 public:
  void set(T value) {
    value_.emplace(std::move(value));
    is_set_.store(true, std::memory_order_relaxed);
    set_.post();  // the waiter may be gone before this returns
  }
  [[nodiscard]] T wait() {
    set_.wait();
    return std::move(*value_);
  }
  /// Is for an answer that usually takes less time than falling asleep and being woken.
  [[nodiscard]] T spin_and_wait() {
    if (!is_set_.load(std::memory_order_relaxed)) spin_briefly_until(is_set_);
    return wait();
  }

 private:
  port::Semaphore set_;
  std::atomic<bool> is_set_{false};  // only a hint; the semaphore orders the threads
  std::optional<T> value_;
};

}  // namespace cairn::kv
