// A socket's handle fits an int, as every handle of the kernel does.
#include "net/port/sockets.h"

#include <algorithm>
#include <cerrno>

namespace cairn::port {
namespace {

int errno_of_socket(int error) noexcept {
  switch (error) {
    case 0:
      return 0;
    case WSAEWOULDBLOCK:
      return EAGAIN;
    case WSAEINTR:
      return EINTR;
    case WSAEACCES:
      return EACCES;
    case WSAEMFILE:
      return EMFILE;
    case WSAENOBUFS:
      return ENOBUFS;
    case WSAEINVAL:
      return EINVAL;
    case WSAEADDRINUSE:
      return EADDRINUSE;
    case WSAEADDRNOTAVAIL:
      return EADDRNOTAVAIL;
    case WSAEAFNOSUPPORT:
      return EAFNOSUPPORT;
    case WSAECONNABORTED:
      return ECONNABORTED;
    case WSAECONNRESET:
      return ECONNRESET;
    case WSAENETDOWN:
      return ENETDOWN;
    default:
      return EIO;
  }
}

/// Sets errno if a call has failed.
int checked(int result) noexcept {
  if (result < 0) errno = socket_error();
  return result;
}

void set(int socket, int level, int option, int value) noexcept {
  ::setsockopt(socket, level, option, reinterpret_cast<const char*>(&value), sizeof value);
}

int non_blocking(SOCKET socket) noexcept {
  u_long on = 1;
  if (socket != INVALID_SOCKET) ::ioctlsocket(socket, FIONBIO, &on);
  return checked(static_cast<int>(socket));
}

}  // namespace

void start_sockets() noexcept {
  [[maybe_unused]] static const int started = [] {
    WSADATA data;
    return ::WSAStartup(MAKEWORD(2, 2), &data);
  }();
}

int socket_error() noexcept {
  return errno_of_socket(::WSAGetLastError());
}

int open_socket(int family, int type, int protocol) noexcept {
  start_sockets();
  const int socket = non_blocking(::WSASocketW(family, type, protocol, nullptr, 0,
                                               WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT));
  // On Linux, a socket for IPv6 serves IPv4 too.
  if (socket >= 0 && family == AF_INET6) set(socket, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  return socket;
}

int accept_socket(int listener) noexcept {
  return non_blocking(::accept(listener, nullptr, nullptr));
}

void close_socket(int socket) noexcept {
  ::closesocket(socket);
}

/// Windows allows that unasked. SO_REUSEADDR would let two servers listen at one port.
void allow_restart_on_port(int /*socket*/) noexcept {}

/// Windows cuts a plain backlog to about 200. A negative one is SOMAXCONN_HINT(), which not every
/// SDK declares.
int listen_socket(int socket, int backlog) noexcept {
  return ::listen(socket, -backlog) == 0 ? 0 : socket_error();
}

void set_dead_peer_timeout(int socket, std::chrono::milliseconds timeout) noexcept {
  const int half_in_seconds = std::max(1, static_cast<int>(timeout.count() / 2000));
  set(socket, IPPROTO_TCP, TCP_MAXRT, 2 * half_in_seconds);
  set(socket, IPPROTO_TCP, TCP_KEEPIDLE, half_in_seconds);
  set(socket, IPPROTO_TCP, TCP_KEEPINTVL, 1);
  set(socket, IPPROTO_TCP, TCP_KEEPCNT, half_in_seconds);
}

void set_keep_alive_timeout(int socket, std::chrono::seconds timeout) noexcept {
  const int half_in_seconds = std::max(3, static_cast<int>(timeout.count() / 2));
  set(socket, IPPROTO_TCP, TCP_KEEPIDLE, half_in_seconds);
  set(socket, IPPROTO_TCP, TCP_KEEPINTVL, half_in_seconds / 3);
  set(socket, IPPROTO_TCP, TCP_KEEPCNT, 3);
  set(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
}

bool is_peer_silent(int /*socket*/, std::chrono::seconds /*timeout*/) noexcept {
  return false;
}

}  // namespace cairn::port
