// Makes the certificates that a cluster needs: an authority's, and those that it signs for nodes
// and for users. All keys are ECDSA on P-256, which every client knows and which signs quickly.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

namespace cairn::tools {

/// Both are PEM text.
struct CertifiedKey {
  std::string certificate;
  std::string key;
};

struct CertificateRequest {
  enum class Use {
    kAuthority,  // signs the others
    kNode,       // accepts and dials
    kUser,       // only dials
  };

  Use use = Use::kUser;
  std::string name{};                // the subject's common name, at most 64 characters
  std::vector<std::string> hosts{};  // host names and IP addresses
  std::vector<std::string> uris{};
  std::chrono::seconds valid_for = std::chrono::days{365};
};

/// The certificate is self-signed if `authority` is null. On failure `why` says what is wrong, and
/// quotes no key.
[[nodiscard]] std::optional<CertifiedKey> make_certificate(const CertificateRequest& request,
                                                           const CertifiedKey* authority,
                                                           std::string& why);

}  // namespace cairn::tools
