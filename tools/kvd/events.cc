#include "tools/kvd/events.h"

#include <unistd.h>

#include <chrono>
#include <csignal>
#include <initializer_list>
#include <utility>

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

sigset_t block_all_that_kvd_takes() {
  return block_signals({SIGINT, SIGTERM, SIGHUP});
}

}  // namespace

void Events::block_reload_signal() {
  block_signals({SIGHUP});
}

Events::Events() {
  block_all_that_kvd_takes();
  thread_ = port::Thread("cairn-signals", [this] { take_signals(); });
}

Events::~Events() {
  const std::lock_guard lock(mutex_);
  closing_ = true;
  ::kill(::getpid(), SIGHUP);  // wakes the thread
}

void Events::take_signals() {
  const sigset_t set = block_all_that_kvd_takes();
  for (int number = 0; ::sigwait(&set, &number) == 0;) {
    const std::lock_guard lock(mutex_);
    if (closing_) return;
    if (exit_status_ && number != SIGHUP) ::_exit(*exit_status_);
    if (second_exit_status_ && signalled_ && number != SIGHUP) ::_exit(*second_exit_status_);
    if (!exit_status_) (number == SIGHUP ? reload_wanted_ : signalled_) = true;
    changed_.notify_one();
  }
}

void Events::store_failed(const kv::Error& error) {
  // Its disk failed, as the log says. Others lead from now on; some reads are still answered.
  if (error.code == kv::Errc::kFenced) return;
  const std::lock_guard lock(mutex_);
  failure_ = error.message();
  changed_.notify_one();
}

Events::Kind Events::wait(int timeout_ms) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, std::chrono::milliseconds(timeout_ms), [this]() CAIRN_REQUIRES(mutex_) {
    return failure_ || signalled_ || reload_wanted_;
  });
  if (failure_) return Kind::kFailure;
  if (signalled_) return Kind::kSignal;
  return std::exchange(reload_wanted_, false) ? Kind::kReload : Kind::kNothing;
}

std::string Events::failure() {
  const std::lock_guard lock(mutex_);
  return failure_.value_or("");
}

void Events::second_signal_ends_at_once(std::optional<int> status) {
  const std::lock_guard lock(mutex_);
  second_exit_status_ = status;
}

void Events::next_signal_ends_at_once(int status) {
  const std::lock_guard lock(mutex_);
  exit_status_ = status;
  signalled_ = reload_wanted_ = false;
}

}  // namespace cairn::tools
