// Checks which hosts and nodes a certificate is valid for. Private to net/tls.
#pragma once

#include <openssl/ssl.h>

#include <cstdint>
#include <string>

namespace cairn::net {

/// Makes the handshake fail unless the other end's certificate names `host`.
[[nodiscard]] bool expect_host(SSL* ssl, const std::string& host);
/// Says whether the host name or IP address is among the certificate's alternative names.
[[nodiscard]] bool names_host(X509* certificate, const std::string& host);
/// Says whether the certificate names this node's id, or none at all.
[[nodiscard]] bool may_speak_for(const X509* certificate, std::uint64_t node);

}  // namespace cairn::net
