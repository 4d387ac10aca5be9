// Making sockets. None blocks, none is inherited by a started program, and a send to a closed one
// with MSG_NOSIGNAL raises no signal.
#pragma once

#include <chrono>

namespace cairn::port {

/// These two return a descriptor, or -1 with errno set.
[[nodiscard]] int open_socket(int family, int type, int protocol = 0) noexcept;
[[nodiscard]] int accept_socket(int listener) noexcept;

/// Breaks a TCP connection when bytes or keep-alive probes stay unacknowledged for `timeout`, as
/// far as the system has options for that.
void set_dead_peer_timeout(int socket, std::chrono::milliseconds timeout) noexcept;

}  // namespace cairn::port
