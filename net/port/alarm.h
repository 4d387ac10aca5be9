// Wakes an event loop of Asio at the time of its next timer.
#pragma once

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <functional>

#ifdef _WIN32
#include <boost/asio/windows/object_handle.hpp>

#include "wal/port/windows/windows.h"
#else
#include <boost/asio/steady_timer.hpp>
#endif

namespace cairn::port {

/// A timer that is precise to well below a millisecond.
class Alarm {
 public:
  /// The loop calls `ring`. Throws std::system_error if the system has no such timer.
  Alarm(boost::asio::io_context& context, std::function<void()> ring);

  /// Replaces the time that was set before. If that has just come, the alarm may still ring for it.
  void set(std::chrono::microseconds delay);

 private:
  void await();

  const std::function<void()> ring_;
#ifdef _WIN32
  boost::asio::windows::object_handle timer_;
#else
  boost::asio::steady_timer timer_;
#endif
};

}  // namespace cairn::port
