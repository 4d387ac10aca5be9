// What an event loop of Asio waits for beside its tasks: its sockets, and the time of its next
// timer.
#pragma once

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <functional>
#include <utility>

#ifdef _WIN32
#include <boost/asio/windows/object_handle.hpp>

#include "wal/port/windows/windows.h"
#else
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/steady_timer.hpp>
#endif

namespace cairn::port {

/// Waits for Readiness::descriptor(), which stays its owner's to close.
class DescriptorWait {
 public:
  DescriptorWait(boost::asio::io_context& context, int descriptor);
  ~DescriptorWait();
  DescriptorWait(const DescriptorWait&) = delete;
  DescriptorWait& operator=(const DescriptorWait&) = delete;

  /// Has the loop call `handler` once, with an error code, when the descriptor is ready.
  template <class Handler>
  void async_wait(Handler handler) {
#ifdef _WIN32
    source_.async_wait(std::move(handler));
#else
    source_.async_wait(boost::asio::posix::stream_descriptor::wait_read, std::move(handler));
#endif
  }

 private:
#ifdef _WIN32
  boost::asio::windows::object_handle source_;
#else
  boost::asio::posix::stream_descriptor source_;
#endif
};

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
