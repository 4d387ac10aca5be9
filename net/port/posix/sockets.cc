#include "net/port/sockets.h"

#include <fcntl.h>
#include <sys/socket.h>

#include "wal/port/files.h"

namespace cairn::port {
namespace {

/// Makes the socket non-blocking and close-on-exec. That is not atomic: a program that another
/// thread starts just before this call inherits the socket.
int with_our_flags(int socket) noexcept {
  if (socket < 0) return socket;
  (void)::fcntl(socket, F_SETFD, FD_CLOEXEC);
  (void)::fcntl(socket, F_SETFL, O_NONBLOCK);
  suppress_sigpipe(socket);
  return socket;
}

}  // namespace

int open_socket(int family, int type, int protocol) noexcept {
  return with_our_flags(::socket(family, type, protocol));
}

int accept_socket(int listener) noexcept {
  return with_our_flags(::accept(listener, nullptr, nullptr));
}

}  // namespace cairn::port
