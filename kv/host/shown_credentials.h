// What a client's connection shows of who it is, before any token.
#pragma once

#include <string>

#include "cairn/kv/auth.h"
#include "net/socket.h"
#include "net/tls_session.h"

namespace cairn::kv {

/// Returns the client's address, and the name in its certificate if the handshake verified one.
/// `tls` is null on a plain connection.
[[nodiscard]] inline Credentials shown_credentials(const net::Socket& socket,
                                                   const net::TlsSession* tls) {
  return {.certificate_name = tls != nullptr ? tls->peer_common_name() : std::string(),
          .address = socket.remote_address().host()};
}

}  // namespace cairn::kv
