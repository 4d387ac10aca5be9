#include "net/tls/tls_trust.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

namespace cairn::net {
namespace {

bool is_self_signed(X509* certificate) {
  return X509_self_signed(certificate, 0) == 1;
}

bool has_signed_list(const X509* issuer, X509_CRL* list) {
  if (X509_NAME_cmp(X509_get_subject_name(issuer), X509_CRL_get_issuer(list)) != 0) return false;
  ERR_set_mark();
  const bool fits = X509_CRL_verify(list, X509_get0_pubkey(issuer)) == 1;
  ERR_pop_to_mark();
  return fits;
}

bool is_same_authority(const Certificate& a, const Certificate& b) {
  return X509_subject_name_cmp(a.get(), b.get()) == 0 &&
         EVP_PKEY_eq(X509_get0_pubkey(a.get()), X509_get0_pubkey(b.get())) == 1;
}

std::string subject_text(const Certificate& certificate) {
  std::array<char, 256> text{};
  X509_NAME_oneline(X509_get_subject_name(certificate.get()), text.data(),
                    static_cast<int>(text.size()));
  return text.data();
}

/// Returns the CRLs signed by the issuer of the certificate being checked. OpenSSL would choose by
/// the issuer's name alone, which two CAs may share.
STACK_OF(X509_CRL) * lists_of_issuer(const X509_STORE_CTX* check, const X509_NAME* name) {
  const auto* const chain = X509_STORE_CTX_get0_chain(check);
  const int depth = X509_STORE_CTX_get_error_depth(check);
  const int top = sk_X509_num(chain) - 1;
  if (depth == top && depth > 0) return nullptr;
  const X509* const issuer = sk_X509_value(chain, std::min(depth + 1, top));
  auto* const lists = X509_STORE_CTX_get1_crls(check, name);
  for (int i = sk_X509_CRL_num(lists) - 1; i >= 0; --i)
    if (!has_signed_list(issuer, sk_X509_CRL_value(lists, i)))
      X509_CRL_free(sk_X509_CRL_delete(lists, i));
  return lists;
}

/// Says whether a CRL in the CA file revokes the trust anchor being checked. The anchor's issuer is
/// not in the file, so that CRL cannot be verified. It is trusted, like all else in the file.
bool is_revoked_anchor(const X509_STORE_CTX* check) {
  const auto* const chain = X509_STORE_CTX_get0_chain(check);
  const int depth = X509_STORE_CTX_get_error_depth(check);
  X509* const anchor = sk_X509_value(chain, depth);
  if (depth != sk_X509_num(chain) - 1 || is_self_signed(anchor)) return false;
  auto* const lists = X509_STORE_CTX_get1_crls(check, X509_get_issuer_name(anchor));
  bool named = false;
  for (int i = 0; i < sk_X509_CRL_num(lists); ++i) {
    X509_REVOKED* entry = nullptr;
    named = named || X509_CRL_get0_by_cert(sk_X509_CRL_value(lists, i), &entry, anchor) == 1;
  }
  sk_X509_CRL_pop_free(lists, X509_CRL_free);
  return named;
}

/// Accepts a missing CRL above the leaf certificate: a CA that signs only other CAs needs none.
int excuse_missing_list(int passed, X509_STORE_CTX* check) {
  if (passed != 0 || X509_STORE_CTX_get_error(check) != X509_V_ERR_UNABLE_TO_GET_CRL ||
      X509_STORE_CTX_get_error_depth(check) == 0)
    return passed;
  const bool revoked = is_revoked_anchor(check);
  X509_STORE_CTX_set_error(check, revoked ? X509_V_ERR_CERT_REVOKED : X509_V_OK);
  return revoked ? 0 : 1;
}

}  // namespace

TlsTrust::TlsTrust(PemFile::Contents file) : file_(std::move(file)) {
  for (const Certificate& one : file_.certificates) {
    const auto is_issuer = [&one](const Certificate& other) {
      return has_signed(other, one) && !has_expired(other) && !has_signed(one, other);
    };
    // Make a TRUSTED CERTIFICATE with rejected uses an anchor: OpenSSL ignores them elsewhere.
    const bool is_anchor = is_self_signed(one.get()) ||
                           X509_get0_reject_objects(one.get()) != nullptr ||
                           std::ranges::none_of(file_.certificates, is_issuer);
    (is_anchor ? anchors_ : intermediates_).push_back(one);
  }
}

bool TlsTrust::add_anchors(X509_STORE* store) const {
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  return std::ranges::all_of(anchors_, [store](const Certificate& anchor) {
    return X509_STORE_add_cert(store, anchor.get()) == 1;
  });
}

bool TlsTrust::install(SSL_CTX* context) {
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  for (const Certificate& one : file_.certificates) SSL_CTX_add_client_CA(context, one.get());
  SSL_CTX_set_cert_verify_callback(context, verify_chain, this);
  if (!file_.lists.empty()) {
    X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    X509_STORE_set_lookup_crls(store, lists_of_issuer);
    X509_STORE_set_verify_cb(store, excuse_missing_list);
  }
  return add_anchors(store) && std::ranges::all_of(file_.lists, [store](const auto& list) {
           return X509_STORE_add_crl(store, list.get()) == 1;
         });
}

int TlsTrust::verify_chain(X509_STORE_CTX* check, void* trust) {
  return verify_with(check, static_cast<const TlsTrust*>(trust)->intermediates_);
}

int TlsTrust::verify_with(X509_STORE_CTX* check, const std::vector<Certificate>& known) {
  auto* const sent = X509_STORE_CTX_get0_untrusted(check);
  auto* const all = sent != nullptr ? sk_X509_dup(sent) : sk_X509_new_null();
  for (const Certificate& one : known) sk_X509_push(all, one.get());
  X509_STORE_CTX_set0_untrusted(check, all);
  const int verdict = X509_verify_cert(check);
  X509_STORE_CTX_set0_untrusted(check, sent);
  sk_X509_free(all);
  return verdict == 1 ? 1 : 0;
}

bool TlsTrust::vouches_for(const std::vector<Certificate>& chain) const {
  const std::unique_ptr<X509_STORE, void (*)(X509_STORE*)> store(X509_STORE_new(), X509_STORE_free);
  const std::unique_ptr<X509_STORE_CTX, void (*)(X509_STORE_CTX*)> check(X509_STORE_CTX_new(),
                                                                         X509_STORE_CTX_free);
  std::vector<Certificate> known = intermediates_;
  known.insert(known.end(), chain.begin() + 1, chain.end());
  return store && check && add_anchors(store.get()) &&
         X509_STORE_CTX_init(check.get(), store.get(), chain.front().get(), nullptr) == 1 &&
         verify_with(check.get(), known) == 1;
}

WallTime TlsTrust::first_end() const {
  WallTime first = WallTime::max();
  for (const Certificate& one : file_.certificates) {
    WallTime end = end_of(one);
    for (const Certificate& other : file_.certificates)
      if (is_same_authority(one, other)) end = std::max(end, end_of(other));
    first = std::min(first, end);
  }
  return first;
}

std::optional<WallTime> TlsTrust::first_list_end() const {
  const auto signer_of = [this](const RevocationList& list) {
    return std::ranges::find_if(file_.certificates, [&list](const Certificate& one) {
      return has_signed_list(one.get(), list.get());
    });
  };
  WallTime first = WallTime::max();
  for (const RevocationList& list : file_.lists) {
    WallTime end = WallTime::min();
    for (const RevocationList& other : file_.lists) {
      if (other != list &&
          (X509_CRL_cmp(list.get(), other.get()) != 0 || signer_of(list) != signer_of(other)))
        continue;
      const ASN1_TIME* const next = X509_CRL_get0_nextUpdate(other.get());
      end = std::max(end, next != nullptr ? wall_time_of(next) : WallTime::max());
    }
    first = std::min(first, end);
  }
  return first != WallTime::max() ? std::optional(first) : std::nullopt;
}

std::vector<std::string> TlsTrust::authorities_without_list() const {
  const std::vector<Certificate>& all = file_.certificates;
  // Report nothing if a CRL has an unknown signer: it may belong to an intermediate CA that the
  // other end sends in its handshake.
  const auto has_known_signer = [&all](const RevocationList& list) {
    return std::ranges::any_of(all, [&list](const Certificate& one) {
      return has_signed_list(one.get(), list.get()) ||
             (!is_self_signed(one.get()) &&
              X509_NAME_cmp(X509_get_issuer_name(one.get()), X509_CRL_get_issuer(list.get())) == 0);
    });
  };
  std::vector<std::string> names;
  if (file_.lists.empty() || !std::ranges::all_of(file_.lists, has_known_signer)) return names;
  for (const Certificate& one : all) {
    const auto is_own = [&one](const RevocationList& list) {
      return has_signed_list(one.get(), list.get());
    };
    const auto is_subordinate = [&one](const Certificate& other) {
      return !is_same_authority(one, other) && has_signed(one, other);
    };
    if (!has_expired(one) && std::ranges::none_of(file_.lists, is_own) &&
        std::ranges::none_of(all, is_subordinate))
      names.push_back(subject_text(one));
  }
  return names;
}

}  // namespace cairn::net
