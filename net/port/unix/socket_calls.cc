// The functions of net/port/sockets.h that are the same on Linux and the other POSIX systems.
#include <unistd.h>

#include <cerrno>

#include "net/port/sockets.h"

namespace cairn::port {
namespace {

constexpr int kSendFlags = MSG_DONTWAIT | MSG_NOSIGNAL;

}  // namespace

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

int connect_socket(int socket, const sockaddr* address, socklen_t size) noexcept {
  return ::connect(socket, address, size) == 0 || errno == EINPROGRESS ? 0 : errno;
}

int connect_state(int socket) noexcept {
  int error = 0;
  socklen_t size = sizeof error;
  if (::getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &size) != 0) return errno;
  sockaddr_storage remote{};
  size = sizeof remote;
  if (error != 0 || ::getpeername(socket, reinterpret_cast<sockaddr*>(&remote), &size) == 0)
    return error;
  return EINPROGRESS;
}

std::ptrdiff_t receive(int socket, char* data, std::size_t size, bool peek) noexcept {
  return ::recv(socket, data, size, MSG_DONTWAIT | (peek ? MSG_PEEK : 0));
}

std::ptrdiff_t send(int socket, const char* data, std::size_t size) noexcept {
  return ::send(socket, data, size, kSendFlags);
}

std::ptrdiff_t send(int socket, const msghdr& message) noexcept {
  return ::sendmsg(socket, &message, kSendFlags);
}

int poll(pollfd* list, std::size_t count, int timeout_ms) noexcept {
  return ::poll(list, static_cast<nfds_t>(count), timeout_ms);
}

}  // namespace cairn::port
