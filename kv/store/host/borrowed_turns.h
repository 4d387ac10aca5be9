// Lets the thread of a blocking write run the event loop's tasks itself while the loop is idle.
// That is a borrowed turn (net/loop/asio_loop.h). It saves two thread wake-ups, which cost more
// than a small write. README.md has the rules.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "cairn/kv/options.h"
#include "net/loop/asio_loop.h"

namespace cairn::kv {

/// Says whether the program's threads may borrow turns of this store's event loop.
[[nodiscard]] bool callers_may_borrow(const Options& options);

/// Wraps a callback of the program, such as its logger. A thread that has borrowed a turn may hold
/// one of the program's mutexes, and would deadlock if the callback took it too. So a call in a
/// borrowed turn is deferred to the loop's own thread.
template <class... Arguments>
[[nodiscard]] std::function<void(Arguments...)> deferred_if_borrowed(
    std::function<void(Arguments...)> function) {
  if (!function) return {};
  return [shared = std::make_shared<decltype(function)>(std::move(function))](Arguments... given) {
    if (!net::AsioLoop::in_borrowed_turn()) return (*shared)(given...);
    net::AsioLoop::defer([shared, given...] { (*shared)(given...); });
  };
}

}  // namespace cairn::kv
