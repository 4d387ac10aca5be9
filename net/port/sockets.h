// Functions that make sockets. The sockets are non-blocking and close-on-exec, and a send with
// MSG_NOSIGNAL raises no signal if the connection is closed.
#pragma once

#include <chrono>

namespace cairn::port {

/// open_socket() and accept_socket() return a descriptor, or -1 with errno set.
[[nodiscard]] int open_socket(int family, int type, int protocol = 0) noexcept;
[[nodiscard]] int accept_socket(int listener) noexcept;

/// Breaks a TCP connection when bytes or keep-alive probes stay unacknowledged for `timeout`, as
/// far as the system has options for that.
void set_dead_peer_timeout(int socket, std::chrono::milliseconds timeout) noexcept;

/// Has the system probe a quiet TCP connection, and break it once it has been silent for `timeout`.
/// The connections of a listening socket inherit this.
void set_keep_alive_timeout(int socket, std::chrono::seconds timeout) noexcept;
/// Says whether the other machine has ignored all that was sent to it for `timeout`. A program that
/// merely stops reading does not count, as its machine still answers. Returns false where the
/// system cannot tell.
[[nodiscard]] bool is_peer_silent(int socket, std::chrono::seconds timeout) noexcept;

}  // namespace cairn::port
