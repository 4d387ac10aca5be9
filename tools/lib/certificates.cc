#include "tools/lib/certificates.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cctype>
#include <memory>

namespace cairn::tools {
namespace {

template <class T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

/// A certificate is valid from a while ago, so that a machine whose clock is behind accepts it.
constexpr std::chrono::seconds kBackdating = std::chrono::hours{1};
constexpr int kSerialBits = 127;

int refuse_passphrase(char* /*buffer*/, int /*size*/, int /*writing*/, void* /*data*/) {
  return -1;
}

Owned<BIO> pem_source(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_vfree};
}

/// While the authority is changed, its file holds the certificates of two.
Owned<X509> certificate_of_key(const std::string& text, const EVP_PKEY* key) {
  const Owned<BIO> source = pem_source(text);
  for (;;) {
    Owned<X509> one(PEM_read_bio_X509_AUX(source.get(), nullptr, refuse_passphrase, nullptr),
                    X509_free);
    if (!one || X509_check_private_key(one.get(), key) == 1) return one;
  }
}

/// Edwards curves bring their own digest.
bool sign_certificate(X509* certificate, EVP_PKEY* key) {
  const bool is_edwards = EVP_PKEY_is_a(key, "ED25519") == 1 || EVP_PKEY_is_a(key, "ED448") == 1;
  return X509_sign(certificate, key, is_edwards ? nullptr : EVP_sha256()) != 0;
}

template <class Write>
std::string to_pem(Write write) {
  const Owned<BIO> sink(BIO_new(BIO_s_mem()), BIO_vfree);
  char* text = nullptr;
  const long size = write(sink.get()) == 1 ? BIO_get_mem_data(sink.get(), &text) : 0;
  return size > 0 ? std::string(text, size) : "";
}

bool is_host_name(const std::string& host) {
  return !host.empty() && std::all_of(host.begin(), host.end(), [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_' || c == '*';
  });
}

/// Names are added one by one as values, so none can pass for a list of others.
bool add_alternative_names(X509* certificate, const CertificateRequest& request) {
  const Owned<GENERAL_NAMES> names(GENERAL_NAMES_new(), GENERAL_NAMES_free);
  const auto add = [&names](int type, const std::string& text) {
    GENERAL_NAME* const name = a2i_GENERAL_NAME(nullptr, nullptr, nullptr, type, text.c_str(), 0);
    return name != nullptr && sk_GENERAL_NAME_push(names.get(), name) > 0;
  };
  for (const std::string& host : request.hosts)
    if (!add(GEN_IPADD, host) && !(is_host_name(host) && add(GEN_DNS, host))) return false;
  for (const std::string& uri : request.uris)
    if (!add(GEN_URI, uri)) return false;
  return sk_GENERAL_NAME_num(names.get()) == 0 ||
         X509_add1_ext_i2d(certificate, NID_subject_alt_name, names.get(), 0, 0) == 1;
}

bool add_uses(X509* certificate, X509* issuer, CertificateRequest::Use use) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const auto add = [&](int id, const char* value) {
    const Owned<X509_EXTENSION> extension(X509V3_EXT_conf_nid(nullptr, &context, id, value),
                                          X509_EXTENSION_free);
    return extension && X509_add_ext(certificate, extension.get(), -1) == 1;
  };
  if (!add(NID_subject_key_identifier, "hash")) return false;
  if (issuer != certificate && !add(NID_authority_key_identifier, "keyid,issuer")) return false;
  if (use == CertificateRequest::Use::kAuthority)
    return add(NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
           add(NID_key_usage, "critical,keyCertSign,cRLSign");
  return add(NID_basic_constraints, "critical,CA:FALSE") &&
         add(NID_key_usage, "critical,digitalSignature") &&
         add(NID_ext_key_usage,
             use == CertificateRequest::Use::kNode ? "serverAuth,clientAuth" : "clientAuth");
}

bool set_serial_and_times(X509* certificate, std::chrono::seconds valid_for) {
  const Owned<BIGNUM> serial(BN_new(), BN_free);
  const std::chrono::seconds begin = std::min(valid_for, std::chrono::seconds{0}) - kBackdating;
  return BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr &&
         X509_gmtime_adj(X509_getm_notBefore(certificate), begin.count()) != nullptr &&
         X509_gmtime_adj(X509_getm_notAfter(certificate), valid_for.count()) != nullptr;
}

}  // namespace

std::optional<CertifiedKey> make_certificate(const CertificateRequest& request,
                                             const CertifiedKey* authority, std::string& why) {
  const auto refuse = [&why](const char* reason) {
    why = reason;
    return std::nullopt;
  };
  const Owned<EVP_PKEY> key(EVP_EC_gen("P-256"), EVP_PKEY_free);
  const Owned<X509> made(X509_new(), X509_free);
  if (!key || !made) return refuse("OpenSSL could not make a key");
  Owned<X509> issuer(nullptr, X509_free);
  Owned<EVP_PKEY> issuer_key(nullptr, EVP_PKEY_free);
  if (authority != nullptr) {
    issuer_key.reset(PEM_read_bio_PrivateKey(pem_source(authority->key).get(), nullptr,
                                             refuse_passphrase, nullptr));
    if (issuer_key) issuer = certificate_of_key(authority->certificate, issuer_key.get());
    if (!issuer) return refuse("the CA's key does not fit its certificate, or has a passphrase");
    if (X509_check_ca(issuer.get()) == 0)
      return refuse("the CA's file is not a CA certificate in PEM form");
  }
  X509* const signer = issuer ? issuer.get() : made.get();
  const Owned<X509_NAME> subject(X509_NAME_new(), X509_NAME_free);
  if (!subject ||
      X509_NAME_add_entry_by_NID(subject.get(), NID_commonName, MBSTRING_UTF8,
                                 reinterpret_cast<const unsigned char*>(request.name.data()),
                                 static_cast<int>(request.name.size()), -1, 0) != 1)
    return refuse("a certificate's name has 1 to 64 characters of UTF-8");
  if (!add_alternative_names(made.get(), request))
    return refuse("a host must be a name or an IP address, without scheme and port");
  if (X509_set_version(made.get(), X509_VERSION_3) != 1 ||
      X509_set_subject_name(made.get(), subject.get()) != 1 ||
      X509_set_pubkey(made.get(), key.get()) != 1 ||
      X509_set_issuer_name(made.get(), X509_get_subject_name(signer)) != 1 ||
      !set_serial_and_times(made.get(), request.valid_for) ||
      !add_uses(made.get(), signer, request.use) ||
      !sign_certificate(made.get(), issuer_key ? issuer_key.get() : key.get()))
    return refuse("OpenSSL could not sign the certificate");
  return CertifiedKey{
      to_pem([&](BIO* out) { return PEM_write_bio_X509(out, made.get()); }), to_pem([&](BIO* out) {
        return PEM_write_bio_PrivateKey(out, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
      })};
}

}  // namespace cairn::tools
