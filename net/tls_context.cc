#include "net/tls_context.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <array>
#include <boost/throw_exception.hpp>
#include <cerrno>
#include <cstdio>
#include <ctime>
#include <stdexcept>
#include <string_view>
#include <system_error>
#include <utility>

#include "net/tls_session.h"

namespace cairn::net {
namespace {

using WallTime = std::chrono::system_clock::time_point;

constexpr std::size_t kPemBytesMax = 4u << 20;
constexpr std::size_t kTicketsMax = 1024;
constexpr std::size_t kBuffersLentMax = 512;  // of 33 KiB each
constexpr const char* kTls12Ciphers = "ECDHE+AESGCM:ECDHE+CHACHA20";
constexpr const char* kTls13Ciphers =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";

/// A file's text, which is wiped afterwards because it may hold a key.
class PemFile {
 public:
  explicit PemFile(const std::string& path) : path_(path) {
    if (path.empty()) return;
    if (path.find("-----BEGIN") != std::string::npos) {
      error_ = "the text of a certificate or key was given where the name of its file belongs";
      return;
    }
    const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "re"),
                                                               std::fclose);
    std::array<char, 8192> piece{};
    // Neither a buffer of stdio nor a string that grows may leave a copy of a key behind.
    if (file) std::setvbuf(file.get(), nullptr, _IONBF, 0);
    text_.reserve(4 * piece.size());
    while (file && text_.size() <= kPemBytesMax) {
      const std::size_t got = std::fread(piece.data(), 1, piece.size(), file.get());
      if (got == 0) break;
      text_.append(piece.data(), got);
    }
    if (!file || std::ferror(file.get()) != 0)
      error_ = says("cannot be read: " + std::generic_category().message(errno));
    OPENSSL_cleanse(piece.data(), piece.size());
  }
  ~PemFile() { OPENSSL_cleanse(text_.data(), text_.size()); }
  PemFile(const PemFile&) = delete;
  PemFile& operator=(const PemFile&) = delete;

  [[nodiscard]] bool given() const { return !path_.empty(); }
  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] const std::string& error() const { return error_; }
  [[nodiscard]] std::string says(const std::string& what) const { return path_ + " " + what; }
  [[nodiscard]] std::unique_ptr<BIO, int (*)(BIO*)> open() const {
    return {BIO_new_mem_buf(text_.data(), static_cast<int>(text_.size())), BIO_free};
  }
  [[nodiscard]] std::string digest() const {
    std::string digest(SHA256_DIGEST_LENGTH, '\0');
    EVP_Digest(text_.data(), text_.size(), reinterpret_cast<unsigned char*>(digest.data()), nullptr,
               EVP_sha256(), nullptr);
    return digest + error_;
  }

 private:
  std::string path_, text_, error_;
};

/// Without this OpenSSL would ask for a passphrase on the terminal.
int no_passphrase(char* /*buffer*/, int /*size*/, int /*writing*/, void* /*data*/) {
  return -1;
}

WallTime end_of(const X509* certificate) {
  std::tm parts{};
  ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &parts);
  constexpr std::time_t kLatest = 9'000'000'000;  // The clock's nanoseconds end in the year 2262.
  return std::chrono::system_clock::from_time_t(std::min(::timegm(&parts), kLatest));
}

/// An OpenSSL context while it is made. Its functions return what is wrong, or nothing.
struct ContextDraft {
  std::shared_ptr<SSL_CTX> context{SSL_CTX_new(TLS_method()), SSL_CTX_free};
  std::optional<WallTime> expires;

  void set_rules(const TlsContext::Settings& settings) const {
    const TlsRole role = settings.role;
    const bool mutual = role == TlsRole::kPeer || settings.requires_certificate;
    SSL_CTX* const c = context.get();
    SSL_CTX_set_min_proto_version(c, TLS1_2_VERSION);
    SSL_CTX_set_cipher_list(c, kTls12Ciphers);
    SSL_CTX_set_ciphersuites(c, kTls13Ciphers);
    SSL_CTX_set_options(c, SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(c, SSL_MODE_NO_AUTO_CHAIN);
    // Giving buffers back costs time at each record, and pays only with many idle connections.
    if (role == TlsRole::kServer) SSL_CTX_set_mode(c, SSL_MODE_RELEASE_BUFFERS);
    if (role != TlsRole::kServer || mutual || !settings.files.ca.empty())
      SSL_CTX_set_verify(c, SSL_VERIFY_PEER | (mutual ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0),
                         nullptr);
    // Clients resume by tickets, so a server keeps nothing. Peers always show their certificates.
    const std::array<unsigned char, 5> name{'c', 'a', 'i', 'r', 'n'};
    SSL_CTX_set_session_id_context(c, name.data(), name.size());
    SSL_CTX_set_num_tickets(c, role == TlsRole::kServer ? 1 : 0);
    if (role == TlsRole::kPeer) SSL_CTX_set_options(c, SSL_OP_NO_TICKET);
    SSL_CTX_set_session_cache_mode(c, role == TlsRole::kClient
                                          ? SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL_STORE
                                          : SSL_SESS_CACHE_OFF);
    SSL_CTX_sess_set_new_cb(c, TlsSession::on_ticket);
  }

  std::string use_certificate(const PemFile& cert, const PemFile& key) {
    const auto source = cert.open();
    bool first = true;
    while (X509* const read = PEM_read_bio_X509(source.get(), nullptr, no_passphrase, nullptr)) {
      const std::unique_ptr<X509, void (*)(X509*)> one(read, X509_free);
      expires = std::min(expires.value_or(WallTime::max()), end_of(read));
      if (ASN1_TIME_cmp_time_t(X509_get0_notAfter(read), std::time(nullptr)) < 0)
        return cert.says("has a certificate that has expired: make a new one");
      if (std::exchange(first, false) ? SSL_CTX_use_certificate(context.get(), read) != 1
                                      : SSL_CTX_add1_chain_cert(context.get(), read) != 1)
        return cert.says("has a certificate whose key or signature is too weak");
    }
    if (first) return cert.says("has no certificate in PEM form");
    const std::unique_ptr<EVP_PKEY, void (*)(EVP_PKEY*)> secret(
        PEM_read_bio_PrivateKey(key.open().get(), nullptr, no_passphrase, nullptr), EVP_PKEY_free);
    if (!secret) return key.says("has no private key in PEM form, or one with a passphrase");
    if (X509_check_private_key(SSL_CTX_get0_certificate(context.get()), secret.get()) != 1 ||
        SSL_CTX_use_PrivateKey(context.get(), secret.get()) != 1)
      return key.says("is not the key of the certificate in " + cert.path());
    return {};
  }

  std::string trust(const PemFile& ca) {
    X509_STORE* const store = SSL_CTX_get_cert_store(context.get());
    auto* const all = PEM_X509_INFO_read_bio(ca.open().get(), nullptr, no_passphrase, nullptr);
    std::optional<WallTime> last;
    for (int i = 0; i < sk_X509_INFO_num(all); ++i) {
      const X509_INFO* const info = sk_X509_INFO_value(all, i);
      if (info->x509 != nullptr && X509_STORE_add_cert(store, info->x509) == 1) {
        SSL_CTX_add_client_CA(context.get(), info->x509);
        last = std::max(last.value_or(WallTime::min()), end_of(info->x509));
      }
      if (info->crl != nullptr && X509_STORE_add_crl(store, info->crl) == 1)
        X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK);
    }
    sk_X509_INFO_pop_free(all, X509_INFO_free);
    if (!last) return ca.says("has no certificate in PEM form");
    expires = std::min(expires.value_or(*last), *last);
    return {};
  }

  std::string fill(const TlsContext::Settings& settings, const PemFile& cert, const PemFile& key,
                   const PemFile& ca) {
    const TlsRole role = settings.role;
    if (!context) return "OpenSSL cannot be started";
    for (const PemFile* file : {&cert, &key, &ca})
      if (!file->error().empty()) return file->error();
    if (cert.given() != key.given() || (role != TlsRole::kClient && !cert.given()))
      return "TLS needs both a certificate and its key";
    if (role == TlsRole::kPeer && !ca.given())
      return "peers need the certificate of the authority that signed theirs";
    set_rules(settings);
    if (cert.given())
      if (std::string wrong = use_certificate(cert, key); !wrong.empty()) return wrong;
    if (ca.given()) return trust(ca);
    if (role == TlsRole::kClient) SSL_CTX_set_default_verify_paths(context.get());
    return {};
  }
};

}  // namespace

void throw_exception_from_error(const TlsLoadError& error, const boost::source_location& where) {
  boost::throw_with_location(std::runtime_error(error.message), where);
}

boost::system::result<std::shared_ptr<TlsContext>, TlsLoadError> TlsContext::load(
    Settings settings) {
  // A handler at exit would free OpenSSL's state under threads that still use it.
  OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, nullptr);
  std::shared_ptr<TlsContext> context(new TlsContext(std::move(settings)));
  context->reload();
  if (!context->current_) return TlsLoadError{context->status_.reload_error};
  return context;
}

bool TlsContext::reload() {
  const PemFile cert(settings_.files.cert), key(settings_.files.key), ca(settings_.files.ca);
  const std::string fingerprint = cert.digest() + key.digest() + ca.digest();
  if (const std::lock_guard lock(mutex_); std::exchange(fingerprint_, fingerprint) == fingerprint)
    return false;
  ContextDraft draft;
  const std::string wrong = draft.fill(settings_, cert, key, ca);
  ERR_clear_error();
  const std::lock_guard lock(mutex_);
  status_.reload_error = wrong;
  if (!wrong.empty()) return true;
  if (current_) ++status_.reloads;
  current_ = std::move(draft.context);
  status_.expires = draft.expires;
  tickets_.clear();
  return true;
}

TlsStatus TlsContext::status() const {
  const std::lock_guard lock(mutex_);
  return status_;
}

ssl_st* TlsContext::new_connection(const std::string& address) {
  const std::lock_guard lock(mutex_);
  SSL* const ssl = SSL_new(current_.get());
  const auto ticket = tickets_.find(address);
  if (ssl == nullptr || ticket == tickets_.end()) return ssl;
  // A connection that ends abruptly spoils its session, so each gets a copy.
  SSL_SESSION* const copy = SSL_SESSION_dup(ticket->second.get());
  SSL_set_session(ssl, copy);
  SSL_SESSION_free(copy);
  return ssl;
}

void TlsContext::keep_ticket(const std::string& address, ssl_session_st* ticket) {
  std::shared_ptr<SSL_SESSION> copy(SSL_SESSION_dup(ticket), SSL_SESSION_free);
  const std::lock_guard lock(mutex_);
  if (tickets_.size() >= kTicketsMax) tickets_.clear();
  if (copy) tickets_[address] = std::move(copy);
}

void TlsContext::count_handshake(bool resumed) {
  const std::lock_guard lock(mutex_);
  ++(resumed ? status_.resumed_handshakes : status_.full_handshakes);
}

bool TlsContext::lend_buffers() {
  const std::lock_guard lock(mutex_);
  if (settings_.role != TlsRole::kServer || buffers_lent_ == kBuffersLentMax) return false;
  ++buffers_lent_;
  return true;
}

void TlsContext::return_buffers() {
  const std::lock_guard lock(mutex_);
  --buffers_lent_;
}

void TlsContext::count_failure(const char* reason) {
  const std::lock_guard lock(mutex_);
  ++status_.failures[reason];
}

}  // namespace cairn::net
