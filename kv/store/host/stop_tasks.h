// The tasks that a Store or a Client finishes before it stops, such as releasing its locks. It
// implements Driver::before_stop().
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "wal/port/mutex.h"

namespace cairn::kv {

/// Any thread may use this class. It must be owned by a shared pointer.
class StopTasks : public std::enable_shared_from_this<StopTasks> {
 public:
  /// The longest wait for the tasks. They release locks and leases, which are replicated writes.
  /// Without a quorum those cannot finish, and a stop must not hang.
  static constexpr std::chrono::milliseconds kWaitMax{500};

  /// Registers a task to run when the stop begins. The stop then waits until the returned handle is
  /// dropped, which is how the task's owner says that it has finished. If the stop has already
  /// begun, the task runs at once.
  [[nodiscard]] std::shared_ptr<void> add(std::function<void()> task) {
    std::unique_lock lock(mutex_);
    if (deadline_) {
      lock.unlock();
      task();
      return nullptr;
    }
    const std::uint64_t id = ++last_id_;
    unfinished_.emplace(id, std::move(task));
    lock.unlock();
    return {this, [self = shared_from_this(), id](void*) { self->finish(id); }};
  }

  /// Begins the stop. Returns a function that runs all tasks, which the caller must run on the
  /// event loop of its Store or Client. It is empty if there is no task, or if the stop had begun
  /// before.
  [[nodiscard]] std::function<void()> begin() {
    const std::lock_guard lock(mutex_);
    if (deadline_) return nullptr;
    deadline_ = std::chrono::steady_clock::now() + kWaitMax;
    if (unfinished_.empty()) return nullptr;
    return [tasks = unfinished_] {
      for (const auto& [id, task] : tasks) task();
    };
  }

  [[nodiscard]] bool finished() {
    const std::lock_guard lock(mutex_);
    return unfinished_.empty();
  }

  /// Waits until all tasks have finished, or until kWaitMax after begin().
  void await_end() {
    std::unique_lock lock(mutex_);
    if (deadline_)
      changed_.wait_until(lock, *deadline_,
                          [this]() CAIRN_REQUIRES(mutex_) { return unfinished_.empty(); });
  }

 private:
  void finish(std::uint64_t id) {
    const std::lock_guard lock(mutex_);
    unfinished_.erase(id);
    if (unfinished_.empty()) changed_.notify_all();
  }

  port::Mutex mutex_;
  std::condition_variable changed_;
  std::map<std::uint64_t, std::function<void()>> unfinished_ CAIRN_GUARDED_BY(mutex_);
  std::uint64_t last_id_ CAIRN_GUARDED_BY(mutex_) = 0;
  std::optional<std::chrono::steady_clock::time_point> deadline_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
