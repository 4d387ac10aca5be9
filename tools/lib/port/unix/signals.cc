#include "tools/lib/port/signals.h"

#include <unistd.h>

#include <atomic>
#include <csignal>
#include <initializer_list>
#include <utility>

#include "wal/port/threads.h"

namespace cairn::tools {
namespace {

/// macOS drops a signal that the parent has set to be ignored, even while it is blocked.
sigset_t block_signals(std::initializer_list<int> numbers) {
  sigset_t set;
  sigemptyset(&set);
  for (const int number : numbers) sigaddset(&set, number);
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
  for (const int number : numbers) std::signal(number, SIG_DFL);
  return set;
}

sigset_t block_stop_and_reload() {
  return block_signals({SIGINT, SIGTERM, SIGHUP});
}

}  // namespace

void block_reload_signal() {
  block_signals({SIGHUP});
}

void set_signal_dispositions() {
  std::signal(SIGCHLD, SIG_DFL);
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);
}

struct SignalListener::State {
  std::atomic<bool> is_closing{false};
  port::Thread thread;
};

SignalListener::SignalListener(std::function<void(Signal)> on_signal)
    : state_(std::make_shared<State>()) {
  block_stop_and_reload();
  state_->thread = port::Thread("cairn-signals", [this, on_signal = std::move(on_signal)] {
    const sigset_t set = block_stop_and_reload();
    for (int number = 0; ::sigwait(&set, &number) == 0 && !state_->is_closing;)
      on_signal(number == SIGHUP ? Signal::kReload : Signal::kStop);
  });
}

SignalListener::~SignalListener() {
  state_->is_closing = true;
  ::kill(::getpid(), SIGHUP);  // wakes the thread
  state_->thread.join();
}

}  // namespace cairn::tools
