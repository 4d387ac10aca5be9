// Why a TLS connection failed, as a word for metrics and as a sentence for people.
#pragma once

#include <array>
#include <optional>
#include <string_view>
#include <utility>

namespace cairn::net {

inline constexpr std::array<std::pair<std::string_view, std::string_view>, 20> kTlsExplanations{{
    {"tls_expired", "the other end's certificate has expired; it needs a new one"},
    {"tls_not_yet_valid", "the other end's certificate is not valid yet; compare the clocks"},
    {"tls_self_signed",
     "the other end's certificate is self-signed; it needs one from the trusted CA"},
    {"tls_unknown_authority",
     "the other end's certificate is from a CA that is not trusted here; check the CA file"},
    {"tls_wrong_host",
     "the other end's certificate does not name its host; use an address that it names"},
    {"tls_wrong_node", "the certificate that it shows is not for this node's address and id"},
    {"tls_revoked", "the other end's certificate was revoked; it needs a new one"},
    {"tls_revocations_unknown", "the CA file's revocation list is missing or out of date"},
    {"tls_wrong_purpose", "the other end's certificate was made for another purpose"},
    {"tls_bad_certificate", "the other end's certificate is damaged or too weak"},
    {"tls_no_certificate", "the other end showed no certificate, and one is required"},
    {"tls_ours_expired", "the other end refused this end's certificate as expired"},
    {"tls_ours_unknown",
     "the other end does not trust this end's certificate, which is self-signed or from another "
     "CA"},
    {"tls_ours_revoked", "the other end refused this end's certificate as revoked"},
    {"tls_ours_refused",
     "the other end refused this end's certificate, most likely for not naming the dialled host"},
    {"tls_ours_missing", "the other end requires a certificate, and this end has none"},
    {"tls_not_spoken", "the other end does not speak TLS; both ends must use it, or neither"},
    {"tls_hung_up", "the other end hung up during the handshake; it may not use TLS"},
    {"tls_incompatible", "the two ends have no TLS version (1.2 or 1.3) or cipher in common"},
    {"tls_broken", "the TLS connection broke"},
}};

/// Returns the explanation and remedy for a TLS failure reason, or nothing for any other reason.
[[nodiscard]] inline std::optional<std::string_view> tls_explanation(std::string_view reason) {
  for (const auto& [word, sentence] : kTlsExplanations)
    if (word == reason) return sentence;
  return std::nullopt;
}

}  // namespace cairn::net
