// A socket's handle fits an int, as every handle of the kernel does.
#include "net/port/sockets.h"

#include <algorithm>
#include <array>
#include <cerrno>

#include "net/port/socket_ring.h"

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
    case WSAECONNREFUSED:
      return ECONNREFUSED;
    case WSAECONNRESET:
      return ECONNRESET;
    case WSAETIMEDOUT:
      return ETIMEDOUT;
    case WSAEHOSTUNREACH:
      return EHOSTUNREACH;
    case WSAENETUNREACH:
      return ENETUNREACH;
    case WSAENETDOWN:
      return ENETDOWN;
    case WSAENETRESET:
      return ENETRESET;
    case WSAENOTCONN:
      return ENOTCONN;
    case WSAESHUTDOWN:
      return EPIPE;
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

int at_most_int(std::size_t size) noexcept {
  return static_cast<int>(std::min<std::size_t>(size, 1u << 30));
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

int connect_socket(int socket, const sockaddr* address, socklen_t size) noexcept {
  const int error = ::connect(socket, address, size) == 0 ? 0 : socket_error();
  return error == EAGAIN ? 0 : error;
}

/// getpeername() may name the other end before the connection stands.
int connect_state(int socket) noexcept {
  pollfd asked{static_cast<SOCKET>(socket), POLLOUT, 0};
  if (::WSAPoll(&asked, 1, 0) <= 0) return EINPROGRESS;
  int error = 0, size = sizeof error;
  if (::getsockopt(socket, SOL_SOCKET, SO_ERROR, reinterpret_cast<char*>(&error), &size) != 0)
    return socket_error();
  return error == 0 && (asked.revents & POLLOUT) == 0 ? ECONNREFUSED : errno_of_socket(error);
}

std::ptrdiff_t receive(int socket, char* data, std::size_t size, bool peek) noexcept {
  return checked(::recv(socket, data, at_most_int(size), peek ? MSG_PEEK : 0));
}

std::ptrdiff_t send(int socket, const char* data, std::size_t size) noexcept {
  return checked(::send(socket, data, at_most_int(size), 0));
}

std::ptrdiff_t send(int socket, const msghdr& message) noexcept {
  std::array<WSABUF, 1024> pieces;  // as many as POSIX systems take
  const std::size_t count = std::min(message.msg_iovlen, pieces.size());
  for (std::size_t i = 0; i < count; ++i)
    pieces[i] = {ULONG(message.msg_iov[i].iov_len),
                 static_cast<char*>(message.msg_iov[i].iov_base)};
  DWORD sent = 0;
  if (checked(::WSASend(socket, pieces.data(), DWORD(count), &sent, 0, nullptr, nullptr)) < 0)
    return -1;
  return sent;
}

int poll(pollfd* list, std::size_t count, int timeout_ms) noexcept {
  return count == 0 ? 0 : checked(::WSAPoll(list, ULONG(count), timeout_ms));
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

std::unique_ptr<SocketRing> SocketRing::make() {
  return nullptr;
}

}  // namespace cairn::port
