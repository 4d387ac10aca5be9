#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>

#include "net/port/sockets.h"

namespace cairn::port {
namespace {

constexpr int kUnansweredMax = 3;  // packets in a row; fewer may be lost on a working link

}  // namespace

void set_dead_peer_timeout(int socket, std::chrono::milliseconds timeout) noexcept {
  const auto set = [socket](int option, int value) {
    ::setsockopt(socket, IPPROTO_TCP, option, &value, sizeof value);
  };
  const int half_in_seconds = std::max(1, static_cast<int>(timeout.count() / 2000));
#ifdef __APPLE__
  set(TCP_RXT_CONNDROPTIME, 2 * half_in_seconds);
  set(TCP_KEEPALIVE, half_in_seconds);
#else
  set(TCP_KEEPIDLE, half_in_seconds);
#endif
#ifdef TCP_USER_TIMEOUT
  set(TCP_USER_TIMEOUT, static_cast<int>(timeout.count()));
#endif
  set(TCP_KEEPINTVL, 1);
  set(TCP_KEEPCNT, half_in_seconds);
}

void set_keep_alive_timeout(int socket, std::chrono::seconds timeout) noexcept {
  const auto set = [socket](int level, int option, int value) {
    ::setsockopt(socket, level, option, &value, sizeof value);
  };
  const int half_in_seconds = std::max(kUnansweredMax, static_cast<int>(timeout.count() / 2));
#ifdef __APPLE__
  set(IPPROTO_TCP, TCP_KEEPALIVE, half_in_seconds);
#else
  set(IPPROTO_TCP, TCP_KEEPIDLE, half_in_seconds);
#endif
  set(IPPROTO_TCP, TCP_KEEPINTVL, half_in_seconds / kUnansweredMax);
  set(IPPROTO_TCP, TCP_KEEPCNT, kUnansweredMax);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
}

// Reads TCP_INFO instead of setting TCP_USER_TIMEOUT, which also breaks a connection whose window
// stays closed.
bool is_peer_silent([[maybe_unused]] int socket,
                    [[maybe_unused]] std::chrono::seconds timeout) noexcept {
#ifdef __linux__
  tcp_info info{};
  socklen_t size = sizeof info;
  return ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         std::max(info.tcpi_retransmits, info.tcpi_probes) >= kUnansweredMax &&
         std::chrono::milliseconds(info.tcpi_last_ack_recv) >= timeout;
#else
  return false;
#endif
}

}  // namespace cairn::port
