// An event loop's task queue. It also tracks which thread runs the loop's current turn: the loop's
// own thread, or another thread that borrows the idle loop (net/loop/asio_loop.h).
#pragma once

#include <atomic>
#include <condition_variable>
#include <utility>
#include <vector>

#include "wal/executor.h"
#include "wal/port/mutex.h"

namespace cairn::net {

/// Tasks come from any thread and are taken out in batches, so one wake-up serves many. At most one
/// thread has the duty to get them run: the one for which push(), claim() or close() returned true.
/// It must have the loop call take(), or run them itself via borrow(). No task runs under the lock.
class Inbox {
 public:
  /// Queues a task. Returns true if the caller must now wake the loop or call borrow(). Only a
  /// `lendable` task may run on a borrowing thread.
  [[nodiscard]] bool push(wal::Task task, bool lendable) {
    const std::lock_guard lock(mutex_);
    if (closed_) return false;
    tasks_.push_back(std::move(task));
    all_lendable_ = all_lendable_ && lendable;
    return get_duty();
  }
  /// Claims the job of running the queued tasks. Returns true if the caller must now call take().
  /// Until it does, no push() asks for a wake-up.
  [[nodiscard]] bool claim() {
    const std::lock_guard lock(mutex_);
    return !closed_ && get_duty();
  }
  /// Refuses all further tasks. Returns true if the caller must wake the loop for the queued ones.
  [[nodiscard]] bool close() {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    return get_duty();
  }
  /// Call it if waking the loop has failed, so that the next push() asks for a wake-up again.
  void give_up_duty() {
    const std::lock_guard lock(mutex_);
    duty_taken_.store(false, std::memory_order_relaxed);
  }

  /// Waits until no other thread is borrowing the loop. Initially the loop's own thread holds it.
  void begin_own_turn() {
    std::unique_lock lock(mutex_);
    own_turn_.store(true, std::memory_order_relaxed);
    returned_.wait(lock, [this]() CAIRN_REQUIRES(mutex_) { return !borrowed_; });
  }
  void end_own_turn() { own_turn_.store(false, std::memory_order_release); }
  /// Moves the queued tasks to `out` on the loop's own thread, after which push() asks for a
  /// wake-up again. Returns true if the inbox is closed.
  [[nodiscard]] bool take(std::vector<wal::Task>& out) {
    const std::lock_guard lock(mutex_);
    duty_taken_.store(false, std::memory_order_relaxed);
    all_lendable_ = true;
    tasks_.swap(out);
    return closed_;
  }

  enum class Borrowed { kTasks, kAllDone, kWakeLoop };
  /// Tries to start or continue running the loop's tasks on this thread, which must be the one due
  /// to wake the loop. On kTasks it holds the loop, must run the tasks in `out`, and must call
  /// again. Otherwise it does not hold the loop. `may_borrow` is called while no other turn can
  /// run, so it sees all that earlier turns have done.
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

  /// Takes the duty and the turn of a loop that has nothing to do. The caller must then call
  /// borrow().
  template <class Predicate>
  [[nodiscard]] bool borrow_idle(Predicate may_borrow) {
    const std::lock_guard lock(mutex_);
    if (own_turn_.load(std::memory_order_acquire) || closed_ || !tasks_.empty() ||
        duty_taken_.load(std::memory_order_relaxed) || !may_borrow())
      return false;
    duty_taken_.store(true, std::memory_order_relaxed);
    return borrowed_ = true;
  }

  [[nodiscard]] bool is_busy() const {
    return duty_taken_.load(std::memory_order_relaxed) || own_turn_.load(std::memory_order_relaxed);
  }

 private:
  bool get_duty() { return !duty_taken_.exchange(true, std::memory_order_relaxed); }

  port::Mutex mutex_;
  std::condition_variable returned_;
  std::vector<wal::Task> tasks_ CAIRN_GUARDED_BY(mutex_);
  bool all_lendable_ CAIRN_GUARDED_BY(mutex_) = true;
  bool borrowed_ CAIRN_GUARDED_BY(mutex_) = false;
  bool closed_ CAIRN_GUARDED_BY(mutex_) = false;
  std::atomic<bool> duty_taken_{false};  // changes only under the lock
  std::atomic<bool> own_turn_{true};     // The loop's own thread has the turn, or waits for it.
};

}  // namespace cairn::net
