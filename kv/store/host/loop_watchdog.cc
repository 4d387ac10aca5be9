#include "kv/store/host/loop_watchdog.h"

#include <algorithm>
#include <new>
#include <utility>

namespace cairn::kv {
namespace {

constexpr std::chrono::milliseconds kProbeEvery{50};
constexpr std::chrono::milliseconds kHeldMin{300}, kHeldMax{1000};
constexpr std::chrono::seconds kHeldLogEvery{10};

}  // namespace

void LoopWatchdog::start(const std::string& thread_name) {
  thread_ = port::Thread(thread_name, [this] {
    run();
    std::unique_lock lock(mutex_);
    const std::function<void()> last = std::exchange(last_, nullptr);
    lock.unlock();
    if (last) last();
  });
}

void LoopWatchdog::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

port::Thread LoopWatchdog::retire_to(std::function<void()> last) {
  const std::lock_guard lock(mutex_);
  last_ = std::move(last);
  stopping_ = true;
  changed_.notify_all();
  return std::move(thread_);
}

void LoopWatchdog::wake() noexcept {
  const std::lock_guard lock(mutex_);
  called_ = true;
  if (sleeps_) changed_.notify_all();
}

void LoopWatchdog::run() {
  for (bool going = true; going;) {
    {
      std::unique_lock lock(mutex_);
      sleeps_ = true;
      changed_.wait(lock, [this]() CAIRN_REQUIRES(mutex_) { return stopping_ || called_; });
      sleeps_ = false;
      if (stopping_) return;
      called_ = false;
    }
    try {
      going = probe();
    } catch (const std::bad_alloc&) {
      going = pause();
    }
  }
}

bool LoopWatchdog::pause() {
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, kProbeEvery,
                            [this]() CAIRN_REQUIRES(mutex_) { return stopping_; });
}

bool LoopWatchdog::probe() {
  // Warn after about an election timeout. A blocked loop sends no heartbeats, so after that time
  // the other nodes elect new leaders for this node's partitions.
  const std::chrono::milliseconds limit = std::clamp(options_.election_timeout, kHeldMin, kHeldMax);
  probe_waits_ = true;
  loop_.post([this] { probe_waits_ = false; });
  std::chrono::milliseconds waited{0}, counted{0};
  bool logged = false;
  for (;;) {
    if (!pause()) return false;
    if (!probe_waits_) break;
    waited += kProbeEvery;
    if (waited < limit) continue;
    const bool begins = counted.count() == 0;
    held_ms_ += static_cast<std::uint64_t>((waited - counted).count());
    counted = waited;
    if (!begins) continue;
    ++holds_;
    if (logged_at_ && loop_.monotonic() - *logged_at_ < kHeldLogEvery) continue;
    logged_at_ = loop_.monotonic();
    logged = true;
    say(LogLine::Level::kWarning, "loop_held",
        "the event loop has been held for " + std::to_string(waited.count()) +
            " ms, so heartbeats and timeouts stand still: " +
            (in_callback_.load(std::memory_order_relaxed)
                 ? "a callback of the program blocks; run callbacks on Options::callback_executor"
                 : "look for a slow disk, a busy machine, or a handler or log function that "
                   "blocks"));
  }
  if (logged)
    say(LogLine::Level::kInfo, "loop_resumed",
        "the event loop runs again after about " + std::to_string(waited.count()) + " ms");
  return true;
}

void LoopWatchdog::say(LogLine::Level level, const char* event, const std::string& text) const {
  if (options_.log) options_.log({level, text, event, options_.node_id});
}

void LoopWatchdog::add_metrics(std::vector<Sample>& out) const {
  out.push_back({"cairn_loop_held_total", "", static_cast<double>(holds_), Sample::Type::kCounter,
                 "times that the event loop was held for an election timeout or longer"});
  out.push_back({"cairn_loop_held_seconds_total", "", static_cast<double>(held_ms_) / 1000,
                 Sample::Type::kCounter, "how long those holds lasted"});
}

}  // namespace cairn::kv
