// The files with which a node or a client speaks TLS 1.2 or 1.3. `kvctl cert` makes them.
#pragma once

#include <cstdint>
#include <string>

namespace cairn::kv {

/// How strictly a node holds to TLS. A cluster goes through all three in turn, one node at a time,
/// to turn TLS on without a pause.
enum class TlsMode : std::uint8_t {
  kRequire,  // It takes no connection without TLS.
  kPrefer,   // It takes connections with and without TLS, and dials its peers with it.
  kAllow,    // It takes both, and dials its peers without it.
};

/// Paths of PEM files. A node reads them again when they change; its connections go on meanwhile.
struct TlsOptions {
  /// This end's certificate, followed by any intermediate ones.
  std::string cert{};
  /// Its private key, without a passphrase.
  std::string key{};
  /// The authorities whose certificates the other end may show, and their revocation lists.
  std::string ca{};

  /// Says whether any file is named.
  [[nodiscard]] bool given() const { return !cert.empty() || !key.empty() || !ca.empty(); }
};

}  // namespace cairn::kv
