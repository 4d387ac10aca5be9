// Batches the lease keep-alives that other threads post to the event loop. Waking the loop costs
// more than ten keep-alives. So while the node is gathering keep-alives and would delay them
// anyway, they wait here, and then run in a row.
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

  /// Posts the task to the loop at once, unless calls are being held and there is room. Any thread.
  void post(wal::Task task) {
    // If the loop stops meanwhile, this may be the last owner of the tasks, whose destructors run
    // callbacks. It is declared before the lock so that they run after the mutex is released.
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
  /// The timer owns the held tasks, so a loop that stops drops them like its other tasks.
  std::weak_ptr<Tasks> held_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::kv
