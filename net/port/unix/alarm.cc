#include "net/port/alarm.h"

#include <utility>

namespace cairn::port {

Alarm::Alarm(boost::asio::io_context& context, std::function<void()> ring)
    : ring_(std::move(ring)), timer_(context) {}

void Alarm::set(std::chrono::microseconds delay) {
  timer_.expires_after(delay);
  await();
}

void Alarm::await() {
  timer_.async_wait([this](const boost::system::error_code& replaced) {
    if (!replaced) ring_();
  });
}

}  // namespace cairn::port
