// Starts a detached thread. A Client that is stopped from one of its own callbacks needs one: that
// callback runs on the event loop's thread, which cannot wait for its own end.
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
