// A clock for a Client that moves only when the test says so.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <utility>

#include "kv/client/environment.h"

namespace cairn::kv::client {

class SteppedClock final : public net::Clock {
 public:
  using microseconds = std::chrono::microseconds;

  Clock& serve(wal::Executor& home) {
    home_ = &home;
    return *this;
  }
  /// What the client is asked after this call finds the new time, and the due timers fired.
  void advance(microseconds step) {
    home_->post([this, step] {
      now_ = monotonic() + step;
      while (!timers_.empty() && timers_.begin()->first <= monotonic())
        timers_.extract(timers_.begin()).mapped()();
    });
  }

  microseconds monotonic() const override { return now_; }
  std::uint64_t wall_ms() const override { return 0; }
  void call_after(microseconds delay, wal::Task task) override {
    timers_.emplace(monotonic() + delay, std::move(task));
  }

 private:
  wal::Executor* home_ = nullptr;
  std::atomic<microseconds> now_{};
  std::multimap<microseconds, wal::Task> timers_;
};

}  // namespace cairn::kv::client
