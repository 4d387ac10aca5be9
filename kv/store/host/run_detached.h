// Starts a detached thread, which is needed because an event loop cannot wait for its own end.
#pragma once

#include <exception>
#include <functional>

#include "wal/port/threads.h"

namespace cairn::kv {

/// Runs `work` on a thread that nobody joins. Returns false if no thread could be started.
[[nodiscard]] inline bool run_detached(const std::function<void()>& work) noexcept {
  try {
    port::Thread("cairn-close", work).detach();
    return true;
  } catch (const std::exception&) {
    return false;
  }
}

}  // namespace cairn::kv
