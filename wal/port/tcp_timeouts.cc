#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>

#include "wal/port/sockets.h"

namespace cairn::port {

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

}  // namespace cairn::port
