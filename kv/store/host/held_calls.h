// Buffers other threads' calls, without waking the loop, while the node would delay them anyway. A
// wake-up costs more than ten keep-alives, and keep-alives cost less when they are handled in a
// row.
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
    std::shared_ptr<Tasks> held;  // Declared first, so that the tasks are freed outside the lock.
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
