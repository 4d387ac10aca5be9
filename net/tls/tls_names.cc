#include "net/tls/tls_names.h"

#include <openssl/x509v3.h>

#include <memory>
#include <string_view>

#include "net/tls/tls_context.h"

namespace cairn::net {
namespace {

/// Match host names only against subjectAltName, since the common name names a user (hazard A6).
constexpr unsigned kHostRules =
    X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS;

/// Strips the zone of an IPv6 address and the final dot of a name, which do not tell hosts apart.
std::string bare_host(const std::string& host) {
  std::string bare = host.substr(0, host.find('%'));
  if (bare.ends_with('.')) bare.pop_back();
  return bare;
}

}  // namespace

bool expect_host(SSL* ssl, const std::string& host) {
  const std::string bare = bare_host(host), dotted = bare + '.';
  X509_VERIFY_PARAM* const rules = SSL_get0_param(ssl);
  if (bare.empty()) return false;  // OpenSSL would then check no name at all.
  if (X509_VERIFY_PARAM_set1_ip_asc(rules, bare.c_str()) == 1) return true;
  X509_VERIFY_PARAM_set_hostflags(rules, kHostRules);
  if (X509_VERIFY_PARAM_set1_host(rules, bare.data(), bare.size()) != 1) return false;
  // Also accept the name with a final dot. If OpenSSL refuses that spelling, the bare name remains.
  X509_VERIFY_PARAM_add1_host(rules, dotted.data(), dotted.size());
  return SSL_set_tlsext_host_name(ssl, bare.c_str()) == 1;
}

bool names_host(X509* certificate, const std::string& host) {
  const std::string bare = bare_host(host);
  if (bare.empty()) return false;
  constexpr int kNoAddress = -2;
  const int as_address = X509_check_ip_asc(certificate, bare.c_str(), 0);
  if (as_address != kNoAddress) return as_address == 1;
  const auto names = [certificate](const std::string& name) {
    return X509_check_host(certificate, name.data(), name.size(), kHostRules, nullptr) == 1;
  };
  return names(bare) || names(bare + '.');
}

bool may_speak_for(const X509* certificate, std::uint64_t node) {
  const std::unique_ptr<GENERAL_NAMES, void (*)(GENERAL_NAMES*)> names(
      static_cast<GENERAL_NAMES*>(
          X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
      GENERAL_NAMES_free);
  bool names_a_node = false;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* const name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_URI) continue;
    const ASN1_STRING* const text = name->d.uniformResourceIdentifier;
    const std::string_view uri(reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
                               ASN1_STRING_length(text));
    if (uri == node_uri(node)) return true;
    names_a_node = names_a_node || uri.starts_with(kNodeUriPrefix);
  }
  return !names_a_node;
}

}  // namespace cairn::net
