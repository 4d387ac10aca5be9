// An event loop's queue of tasks. It also tracks whose turn it is to run them: the loop's own
// thread, or a thread that borrows the turn (net/asio_loop.h).
#pragma once

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <utility>
#include <vector>

#include "wal/executor.h"

namespace cairn::net {

/// Tasks come from any thread and are taken out in batches, so one wake-up serves all that came
/// meanwhile. At most one thread has the duty to see them run. Whoever gets that duty from push(),
/// claim() or close() must have take() called, or must borrow the turn. No task runs under the
/// lock.
class Inbox {
 public:
  /// Returns true if the caller gets the duty. Only a `lendable` task may run in a borrowed turn.
  [[nodiscard]] bool push(wal::Task task, bool lendable) {
    const std::lock_guard lock(mutex_);
    if (closed_) return false;
    tasks_.push_back(std::move(task));
    all_lendable_ = all_lendable_ && lendable;
    return get_duty();
  }
  /// Returns true if the caller gets the duty. Until its take() no push asks for a wake-up.
  [[nodiscard]] bool claim() {
    const std::lock_guard lock(mutex_);
    return !closed_ && get_duty();
  }
  /// Refuses all further tasks. Returns true if the caller gets the duty for those still queued.
  [[nodiscard]] bool close() {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    return get_duty();
  }
  /// Gives the duty up because the loop could not be woken, so that the next push tries again.
  void give_up_duty() {
    const std::lock_guard lock(mutex_);
    duty_taken_.store(false, std::memory_order_relaxed);
  }

  /// Waits for a borrowed turn to end. The loop's own thread has the turn at first.
  void begin_own_turn() {
    std::unique_lock lock(mutex_);
    own_turn_.store(true, std::memory_order_relaxed);
    returned_.wait(lock, [this] { return !borrowed_; });
  }
  void end_own_turn() { own_turn_.store(false, std::memory_order_release); }
  /// Takes the queued tasks and ends the duty, in the loop's own turn. Returns true if the inbox is
  /// closed.
  [[nodiscard]] bool take(std::vector<wal::Task>& out) {
    const std::lock_guard lock(mutex_);
    duty_taken_.store(false, std::memory_order_relaxed);
    all_lendable_ = true;
    tasks_.swap(out);
    return closed_;
  }

  enum class Borrowed { kTasks, kAllDone, kWakeLoop };
  /// Tries to borrow the turn, or to keep it. Only the thread with the duty may call this. With
  /// kTasks that thread has the turn, `out` holds the tasks, and it must call again. Otherwise it
  /// does not have the turn. `may_borrow` is called when no other turn can come in between, so it
  /// sees all that earlier turns have done.
  template <class Predicate>
  [[nodiscard]] Borrowed borrow(std::vector<wal::Task>& out, Predicate may_borrow) {
    const std::lock_guard lock(mutex_);
    const bool loop_wants_it = own_turn_.load(std::memory_order_acquire);
    borrowed_ = !loop_wants_it && !closed_ && all_lendable_ && !tasks_.empty() && may_borrow();
    if (borrowed_) {
      tasks_.swap(out);
      return Borrowed::kTasks;
    }
    if (loop_wants_it) returned_.notify_one();
    if (closed_ || !tasks_.empty()) return Borrowed::kWakeLoop;
    duty_taken_.store(false, std::memory_order_relaxed);
    return Borrowed::kAllDone;
  }

  [[nodiscard]] bool is_busy() const {
    return duty_taken_.load(std::memory_order_relaxed) || own_turn_.load(std::memory_order_relaxed);
  }

 private:
  bool get_duty() { return !duty_taken_.exchange(true, std::memory_order_relaxed); }

  std::mutex mutex_;
  std::condition_variable returned_;
  std::vector<wal::Task> tasks_;
  bool all_lendable_ = true;
  bool borrowed_ = false;
  bool closed_ = false;
  std::atomic<bool> duty_taken_{false};  // changes only under the lock
  std::atomic<bool> own_turn_{true};     // The loop's own thread has the turn, or waits for it.
};

}  // namespace cairn::net
