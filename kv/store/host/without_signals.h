// Keeps the signals that a piece of work raises, such as SIGPIPE, away from the program.
#pragma once

#include <exception>
#include <functional>
#include <future>

#include "cairn/kv/error.h"
#include "kv/store/host/lack_of_resources.h"
#include "wal/process.h"

namespace cairn::kv {

/// Runs `work` on a thread that blocks signals, and waits for it. They end with that thread.
[[nodiscard]] inline Result<void> run_without_signals(const std::function<Result<void>()>& work) {
  std::future<Result<void>> running;
  try {
    const wal::BlockedSignals blocked;
    running = std::async(std::launch::async, work);
  } catch (const std::exception& thrown) {
    return lack_of_resources(thrown);
  }
  return running.get();
}

}  // namespace cairn::kv
