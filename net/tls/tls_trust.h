// Verifies certificates against the CAs and revocation lists of a CA file. Private to net/tls.
//
// Any certificate of the file may end a chain, as with curl. But if the file also has that
// certificate's issuer, the chain goes on to the issuer, so that a root can revoke an intermediate
// authority.
#pragma once

#include <openssl/ssl.h>

#include <optional>
#include <string>
#include <vector>

#include "net/tls/tls_pem.h"

namespace cairn::net {

class TlsTrust {
 public:
  explicit TlsTrust(PemFile::Contents file);
  TlsTrust(const TlsTrust&) = delete;
  TlsTrust& operator=(const TlsTrust&) = delete;
  ~TlsTrust() = default;

  /// Makes `context` verify against this CA file. This object must outlive all its handshakes.
  [[nodiscard]] bool install(SSL_CTX* context);
  /// Says whether the first certificate of `chain` chains up to a CA in the file. It does not check
  /// revocation.
  [[nodiscard]] bool vouches_for(const std::vector<Certificate>& chain) const;

  [[nodiscard]] const std::vector<Certificate>& certificates() const { return file_.certificates; }
  /// Returns when the first authority expires. An authority that was renewed with the same name and
  /// key counts with its latest expiry.
  [[nodiscard]] WallTime first_end() const;
  /// Returns the earliest expiry among each CA's newest CRL, or nothing if none expires.
  [[nodiscard]] std::optional<WallTime> first_list_end() const;
  /// Returns the names of the authorities whose certificates are all refused because the file has
  /// revocation lists, but none for them.
  [[nodiscard]] std::vector<std::string> authorities_without_list() const;

 private:
  static int verify_chain(X509_STORE_CTX* check, void* trust);
  [[nodiscard]] bool add_anchors(X509_STORE* store) const;
  /// Runs `check` with `known` added to the certificates that the other end has sent.
  [[nodiscard]] static int verify_with(X509_STORE_CTX* check,
                                       const std::vector<Certificate>& known);

  const PemFile::Contents file_;
  std::vector<Certificate> anchors_;
  std::vector<Certificate> intermediates_;  // their issuers are in the file too
};

}  // namespace cairn::net
