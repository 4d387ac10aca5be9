// Asio's own timers wait for the system's tick, which comes every 15.6 ms. A timer of high
// resolution does not, and unlike timeBeginPeriod() it changes nothing for the rest of the program.
#include "net/port/alarm.h"

#include <algorithm>
#include <system_error>
#include <utility>

#include "wal/port/windows/win32.h"

namespace cairn::port {
namespace {

constexpr DWORD kHighResolution =
    2;  // CREATE_WAITABLE_TIMER_HIGH_RESOLUTION, which older SDKs lack

HANDLE make_timer() {
  const HANDLE timer =
      ::CreateWaitableTimerExW(nullptr, nullptr, kHighResolution, TIMER_ALL_ACCESS);
  if (timer == nullptr)
    throw std::system_error(last_errno(), std::generic_category(),
                            "a precise timer, which needs Windows 10 of version 1803 or later");
  return timer;
}

}  // namespace

Alarm::Alarm(boost::asio::io_context& context, std::function<void()> ring)
    : ring_(std::move(ring)), timer_(context, make_timer()) {
  await();
}

void Alarm::set(std::chrono::microseconds delay) {
  LARGE_INTEGER due{};  // A negative time counts from now.
  due.QuadPart = -std::max<LONGLONG>(1, Ticks(delay).count());
  if (!::SetWaitableTimer(timer_.native_handle(), &due, 0, nullptr, nullptr, FALSE))
    throw std::system_error(last_errno(), std::generic_category(), "SetWaitableTimer");
}

/// One wait is always pending, so set() need not cancel any.
void Alarm::await() {
  timer_.async_wait([this](const boost::system::error_code& closed) {
    if (closed) return;
    await();
    ring_();
  });
}

}  // namespace cairn::port
