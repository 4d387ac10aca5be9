// Tells the clients whom a server knows by their connection from all others.
#pragma once

#include "net/loop/socket.h"
#include "net/tls/tls_session.h"

namespace cairn::net {

/// A stranger is on another machine, and has shown no certificate. `tls` is null without TLS.
[[nodiscard]] inline bool is_stranger(SocketView socket, const TlsSession* tls) {
  return (tls == nullptr || !tls->peer_is_verified()) && !socket.peer_is_local();
}

}  // namespace cairn::net
