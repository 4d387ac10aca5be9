// An edge-triggered epoll set. It reports new edges without await(), and forgets closed sockets.
#include "net/port/readiness.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <system_error>

namespace cairn::port {

struct Readiness::State {
  const int epoll = ::epoll_create1(EPOLL_CLOEXEC);
};

Readiness::Readiness() : state_(std::make_unique<State>()) {
  if (state_->epoll < 0) throw std::system_error(errno, std::system_category(), "epoll_create1");
}

Readiness::~Readiness() {
  ::close(state_->epoll);
}

int Readiness::descriptor() const {
  return state_->epoll;
}

bool Readiness::add(int socket) {
  epoll_event event{};
  event.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET;
  event.data.fd = socket;
  return ::epoll_ctl(state_->epoll, EPOLL_CTL_ADD, socket, &event) == 0;
}

void Readiness::await(int /*socket*/, Ready /*directions*/) noexcept {}

void Readiness::remove(int /*socket*/) noexcept {}

std::size_t Readiness::take(std::span<Event, kEventsMax> events) {
  std::array<epoll_event, kEventsMax> found;
  const int result = ::epoll_wait(state_->epoll, found.data(), kEventsMax, 0);
  const auto count = static_cast<std::size_t>(result > 0 ? result : 0);
  for (std::size_t i = 0; i < count; ++i) {
    const std::uint32_t bits = found[i].events;
    const bool end = (bits & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    events[i] = {found[i].data.fd,
                 {end || (bits & EPOLLIN) != 0, end || (bits & EPOLLOUT) != 0, end}};
  }
  return count;
}

}  // namespace cairn::port
