// The files with which a node or a client speaks TLS 1.2 or 1.3. `kvctl cert` makes them.
#pragma once

#include <cstdint>
#include <string>

namespace cairn::kv {

/// How strictly a node requires TLS. To enable TLS without downtime, take a cluster through kAllow,
/// kPrefer and kRequire, one node at a time.
enum class TlsMode : std::uint8_t {
  kRequire,  // Accepts only TLS connections.
  kPrefer,   // Accepts TLS and plain connections, and dials peers with TLS.
  kAllow,    // Accepts TLS and plain connections, and dials peers without TLS.
};

/// Paths of PEM files. A node reads them again when they change; its connections go on meanwhile.
struct TlsOptions {
  /// This end's certificate, followed by any intermediate ones.
  std::string cert{};
  /// The certificate's private key, without a passphrase.
  std::string key{};
  /// The authorities whose certificates the other end may show, and their revocation lists.
  std::string ca{};

  /// Says whether any file is named.
  [[nodiscard]] bool given() const { return !cert.empty() || !key.empty() || !ca.empty(); }
};

}  // namespace cairn::kv
