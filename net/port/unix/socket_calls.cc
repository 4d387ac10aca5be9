// The functions of net/port/sockets.h that are the same on Linux and the other POSIX systems.
#include <unistd.h>

#include <cerrno>

#include "net/port/sockets.h"

namespace cairn::port {

void start_sockets() noexcept {}

int socket_error() noexcept {
  return errno;
}

void close_socket(int socket) noexcept {
  ::close(socket);
}

void allow_restart_on_port(int socket) noexcept {
  const int on = 1;
  ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
}

int listen_socket(int socket, int backlog) noexcept {
  return ::listen(socket, backlog) == 0 ? 0 : errno;
}

}  // namespace cairn::port
