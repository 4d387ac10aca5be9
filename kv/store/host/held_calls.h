// Batches the lease keep-alives that other threads post to the event loop. Waking the loop costs
// more than handling ten keep-alives. A busy node handles keep-alives in batches, pauses briefly to
// gather each batch, and calls hold_for() with that pause. Keep-alives that arrive meanwhile would
// only be queued by the node, so they wait here without waking the loop, and then run in a row.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "net/loop/asio_loop.h"
#include "wal/port/mutex.h"

namespace cairn::kv {

class HeldCalls {
 public:
  static constexpr std::size_t kHeldMax = 1024;

  explicit HeldCalls(net::AsioLoop& loop) : loop_(loop) {}

  /// Holds the tasks that are posted during `time`, and runs them at its end, before any timer that
  /// is set later for the same time. Loop thread only.
  void hold_for(std::chrono::microseconds time) {
    auto held = std::make_shared<Tasks>();
    loop_.call_after(time, [this, held] {
      {
        const std::lock_guard lock(mutex_);
        if (held_.lock() == held) held_.reset();
      }
      for (wal::Task& task : *held) std::exchange(task, nullptr)();
    });
    const std::lock_guard lock(mutex_);
    held_ = held;
  }

  /// Holds the task if a period of hold_for() is running and has fewer than kHeldMax tasks.
  /// Otherwise it posts the task to the loop at once. Any thread may call this.
  void post(wal::Task task) {
    // If the loop stops meanwhile, `held` may become the last owner of the tasks. Destroying a task
    // runs its caller's callback with an error, which must not happen under the mutex. So `held` is
    // declared before the lock, and is destroyed after that is released.
    std::shared_ptr<Tasks> held;
    {
      const std::lock_guard lock(mutex_);
      held = held_.lock();
      if (held != nullptr && held->size() < kHeldMax) return held->push_back(std::move(task));
    }
    loop_.post(std::move(task));
  }

 private:
  using Tasks = std::vector<wal::Task>;

  net::AsioLoop& loop_;
  port::Mutex mutex_;
  /// The tasks that are being held. The timer of hold_for() owns them, so that a loop which stops
  /// drops them with its timers, like its other tasks.
  std::weak_ptr<Tasks> held_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
