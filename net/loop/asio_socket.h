// Asio's sockets, made from descriptors that Socket has opened, since a program that this process
// starts would inherit those that Asio opens. Only sources include this, to keep builds short.
#pragma once

#include <boost/asio/basic_stream_socket.hpp>
#include <boost/asio/generic/stream_protocol.hpp>
#include <boost/asio/io_context.hpp>
#include <utility>

#include "net/loop/socket.h"

namespace cairn::net {

using AsioSocket = boost::asio::basic_stream_socket<boost::asio::generic::stream_protocol,
                                                    boost::asio::io_context::executor_type>;

/// Takes one of Asio's sockets or acceptors.
[[nodiscard]] SocketView view_of(auto& socket) {
  return SocketView(static_cast<int>(socket.native_handle()));
}

/// Makes `owner`, one of Asio's sockets or acceptors, the owner of the descriptor. Its reads and
/// writes never block.
template <class Owner>
[[nodiscard]] boost::system::error_code hand_over(Socket socket, Owner& owner,
                                                  int family = AF_UNSPEC) {
  boost::system::error_code error;
  owner.assign(typename Owner::protocol_type(family, IPPROTO_TCP), socket.descriptor(), error);
  if (error) return error;
  socket.release();
  owner.non_blocking(true, error);
  return error;
}

/// Opens `socket`, and begins to connect it. Unless that fails, Asio gives `handler` the result,
/// which must then go to connect_outcome().
[[nodiscard]] boost::system::error_code begin_connect(AsioSocket& socket, const SocketAddress& to,
                                                      auto handler) {
  auto opened = Socket::open(to.family());
  if (!opened) return opened.error();
  opened->set_no_delay();
  if (const auto error = hand_over(std::move(*opened), socket, to.family())) return error;
  socket.async_connect({to.data(), static_cast<std::size_t>(to.size()), IPPROTO_TCP},
                       std::move(handler));
  return {};
}

/// Returns why the attempt has failed, if it has.
[[nodiscard]] inline boost::system::error_code connect_outcome(AsioSocket& socket,
                                                               boost::system::error_code result) {
  if (result) return result;
  // A socket that dials an unused port of the ephemeral range may be connected to itself.
  const SocketView view = view_of(socket);
  if (view.remote_address().text() == view.local_address().text())
    return boost::asio::error::connection_refused;
  return {};
}

}  // namespace cairn::net
