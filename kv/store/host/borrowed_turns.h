// What a host needs so that other threads can borrow the event loop's turn, which means running its
// tasks themselves (net/loop/asio_loop.h). The rules are in README.md.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "cairn/kv/options.h"
#include "net/loop/asio_loop.h"

namespace cairn::kv {

/// Says whether the program's threads may run this store's tasks.
[[nodiscard]] bool callers_may_borrow(const Options& options);

/// Wraps a function so that calls made in a borrowed turn are deferred to the loop's own thread.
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
