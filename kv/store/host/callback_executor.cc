#include "kv/store/host/callback_executor.h"

#include <exception>
#include <string>

namespace cairn::kv {

void CallbackExecutor::post(std::function<void()> task) {
  struct Job {
    std::function<void()> task;
    std::atomic<bool> taken{false};
  };
  const auto job = std::make_shared<Job>();
  job->task = std::move(task);
  // If the program's executor throws, the task is run here instead. But the executor may have
  // queued it before it threw, so `taken` makes sure that it runs only once.
  const auto run_once = [self = shared_from_this(), job] {
    if (!job->taken.exchange(true)) self->run(job->task);
  };
  if (closed_) return run_once();
  try {
    post_(run_once);
  } catch (...) {
    run_once();
  }
}

void CallbackExecutor::run(std::function<void()>& task) const noexcept {
  const auto say = [this](const char* what) noexcept {
    try {
      if (log_ && !closed_)
        log_({LogLine::Level::kError, std::string("a callback threw: ") + what});
    } catch (...) {
      return;  // There is no memory for the log line.
    }
  };
  const PlainCallScope outside(false);
  try {
    std::exchange(task, nullptr)();
  } catch (const std::exception& thrown) {
    say(thrown.what());
  } catch (...) {
    say("not a std::exception");
  }
}

}  // namespace cairn::kv
