// Waits for a blocking socket of Asio with a timeout, which Asio's public calls cannot do.
#pragma once

#include <boost/asio/detail/socket_ops.hpp>

namespace cairn::net::test {

/// Also returns true at the end of the input, and for a socket that is broken.
inline bool has_input(auto& socket, int wait_ms) {
  boost::system::error_code error;
  return boost::asio::detail::socket_ops::poll_read(socket.native_handle(), 0, wait_ms, error) != 0;
}

}  // namespace cairn::net::test
