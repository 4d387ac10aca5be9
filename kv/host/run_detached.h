// A thread for the one piece of work that a loop cannot do itself: waiting for its own end.
#pragma once

#include <exception>
#include <functional>
#include <thread>

#include "wal/process.h"

namespace cairn::kv {

/// Runs `work` on a thread that nobody joins. Returns false if no thread could be started.
[[nodiscard]] inline bool run_detached(const std::function<void()>& work) noexcept {
  try {
    const wal::BlockedSignals for_the_thread;
    std::thread(work).detach();
    return true;
  } catch (const std::exception&) {
    return false;
  }
}

}  // namespace cairn::kv
