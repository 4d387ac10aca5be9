// Stops a host within a bounded time.
#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <thread>
#include <utility>

#include "kv/store/host/closing_hosts.h"
#include "kv/store/host/host.h"
#include "wal/port/mutex.h"

namespace cairn::kv {
namespace {

using std::chrono::milliseconds;

// How long to wait for the node to stop, and for the whole stop. The node normally needs at most
// about two seconds, and the rest of kStop is for ending and joining the host's threads.
constexpr milliseconds kNodeStop{2'300};
constexpr milliseconds kStop{3'000};

}  // namespace

void Host::stop() {
  port::Thread closer;
  if (!stopped_.exchange(true)) {
    note_closing(shared_from_this());
    closer = watchdog_.retire_to([self = shared_from_this()] {
      self->closer_ = std::this_thread::get_id();
      self->stop_node();
      self->tear_down();
    });
  }
  const bool closed = await_stop(kStop, [this](milliseconds most) { return await_closed(most); });
  if (!closer.joinable()) return;
  if (closed) {
    closer.join();
  } else {
    // The close is taking too long, or cannot be awaited on this thread. `closer` holds a shared
    // pointer to this host, so it can safely finish on its own.
    closer.detach();
  }
}

bool Host::await_stop(milliseconds usual, const std::function<bool(milliseconds)>& wait) {
  using Steady = std::chrono::steady_clock;
  const auto limit = Steady::now() + options_.stop_flush_wait + std::chrono::seconds{1};
  auto seen = stop_advanced_at_.load();
  for (milliseconds left = usual; !wait(left);) {
    const auto advanced = stop_advanced_at_.load();
    // The node reports progress while its stop takes longer than `usual`, and each report extends
    // the wait, up to `limit`. It reports for two kinds of work. One is its last flush, which it
    // gives up by `stop_flush_wait`, a second before `limit`. So progress near or after `limit`
    // comes from the other, the rescue of a lost log file. The node bounds that by itself, so the
    // wait may then go beyond `limit`.
    const bool rescues = advanced > limit - milliseconds{500};
    const auto end = rescues ? advanced + usual : std::min(advanced + usual, limit);
    left = std::chrono::ceil<milliseconds>(end - Steady::now());
    if (std::exchange(seen, advanced) == advanced || left.count() <= 0) return false;
  }
  return true;
}

bool Host::await_closed(milliseconds most) {
  if (loop_.on_loop_thread() || closer_ == std::this_thread::get_id()) return false;
  std::unique_lock lock(mutex_);
  return closed_cv_.wait_for(lock, most, [this] { return closed_; });
}

void Host::stop_node() {
  struct Done {
    port::Mutex mutex;
    std::condition_variable set;
    bool is_set CAIRN_GUARDED_BY(mutex) = false;
  };
  auto done = std::make_shared<Done>();
  loop_.post([this, done] {
    if (door_) door_->stop_accepting();
    node_->stop([this, done] {
      if (door_) door_->finish();
      const std::lock_guard lock(done->mutex);
      done->is_set = true;
      done->set.notify_one();
    });
    changes_.look();
  });
  std::unique_lock lock(done->mutex);
  await_stop(kNodeStop, [&](milliseconds most) {
    return done->set.wait_for(lock, most,
                              [&]() CAIRN_REQUIRES(done->mutex) { return done->is_set; });
  });
}

}  // namespace cairn::kv
