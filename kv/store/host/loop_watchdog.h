// Detects that the event loop is blocked, and logs and counts that while it is still blocked.
//
// The watchdog's thread sleeps until the loop runs a callback of the program, which might block.
// For as long as callbacks keep coming, it posts a probe, which is a trivial task, to the loop
// every 50 ms. A probe that does not run shows that the loop is blocked. The watchdog measures that
// wait by counting its own wake-ups and not by the clock, so a process that was paused as a whole
// raises no alarm.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/members.h"
#include "cairn/kv/options.h"
#include "net/loop/asio_loop.h"
#include "wal/port/mutex.h"
#include "wal/port/threads.h"

namespace cairn::kv {

class LoopWatchdog {
 public:
  /// `loop` and `options` must outlive the watchdog, and the loop must have stopped before the
  /// watchdog is destroyed.
  LoopWatchdog(net::AsioLoop& loop, const Options& options) : loop_(loop), options_(options) {}
  ~LoopWatchdog() { stop(); }
  LoopWatchdog(const LoopWatchdog&) = delete;
  LoopWatchdog& operator=(const LoopWatchdog&) = delete;

  void start(const std::string& thread_name);
  void stop();
  /// Stops watching, has the watchdog's thread run `last` and end, and returns that thread. A store
  /// uses this to shut down in the background, since the system might refuse it a new thread.
  [[nodiscard]] port::Thread retire_to(std::function<void()> last);

  /// The loop calls these before and after it runs a callback of the program. For nested callbacks
  /// it calls them only around the outermost.
  void callback_begins() noexcept {
    in_callback_.store(true, std::memory_order_relaxed);
    if (!called_) wake();
  }
  void callback_ends() noexcept { in_callback_.store(false, std::memory_order_relaxed); }

  void add_metrics(std::vector<Sample>& out) const;

 private:
  void wake() noexcept;
  void run();
  /// Posts one probe to the loop and waits until it has run, with a warning if that takes too long.
  /// Returns false once the watchdog is stopped.
  [[nodiscard]] bool probe();
  [[nodiscard]] bool pause();
  void say(LogLine::Level level, const char* event, const std::string& text) const;

  net::AsioLoop& loop_;
  const Options& options_;
  std::atomic<bool> in_callback_{false};
  std::atomic<bool> called_{false};  // A callback has begun since the last probe was posted.
  std::atomic<bool> probe_waits_{false};
  std::atomic<std::uint64_t> holds_{0}, held_ms_{0};
  std::optional<std::chrono::microseconds> logged_at_;  // only the watchdog's thread uses it

  port::Mutex mutex_;
  std::condition_variable changed_;
  bool sleeps_ CAIRN_GUARDED_BY(mutex_) = false;
  bool stopping_ CAIRN_GUARDED_BY(mutex_) = false;
  std::function<void()> last_ CAIRN_GUARDED_BY(mutex_);
  port::Thread thread_;
};

}  // namespace cairn::kv
