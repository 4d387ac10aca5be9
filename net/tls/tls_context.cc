#include "net/tls/tls_context.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <boost/throw_exception.hpp>
#include <stdexcept>
#include <utility>
#include <vector>

#include "net/port/system_roots.h"
#include "net/tls/tls_names.h"
#include "net/tls/tls_pem.h"
#include "net/tls/tls_session.h"
#include "net/tls/tls_trust.h"

namespace cairn::net {
namespace {

constexpr std::size_t kTicketsMax = 1024;
constexpr std::size_t kBuffersLentMax = 512;  // connections that keep their 33 KiB of buffers
constexpr const char* kTls12Ciphers = "ECDHE+AESGCM:ECDHE+CHACHA20";
constexpr const char* kTls13Ciphers =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";

/// An OpenSSL context under construction. Its functions that return a string return what is wrong,
/// or an empty string.
struct ContextDraft {
  std::shared_ptr<SSL_CTX> context{SSL_CTX_new(TLS_method()), SSL_CTX_free};
  std::shared_ptr<TlsTrust> trust;  // null without a CA file
  std::vector<Certificate> chain;   // this end's own certificate comes first

  void set_rules(const TlsContext::Settings& settings) const {
    const TlsRole role = settings.role;
    const bool mutual = role == TlsRole::kPeer || settings.requires_certificate;
    SSL_CTX* const c = context.get();
    // The system's configuration may demand more.
    if (SSL_CTX_get_min_proto_version(c) < TLS1_2_VERSION)
      SSL_CTX_set_min_proto_version(c, TLS1_2_VERSION);
    SSL_CTX_set_cipher_list(c, kTls12Ciphers);
    SSL_CTX_set_ciphersuites(c, kTls13Ciphers);
    SSL_CTX_set_options(c, SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(c, SSL_MODE_NO_AUTO_CHAIN);
    // Only servers free idle buffers: it costs time per record, and pays only with many clients.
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
    SSL_CTX_set_alpn_select_cb(c, TlsSession::on_protocols, nullptr);
  }

  /// Drops expired certificates from the chain, since the other end may have another path to a CA.
  /// Returns false if no path can be valid, because this end's own certificate or all of its
  /// issuers have expired.
  bool drop_expired_from_chain() {
    const Certificate own = chain.front();
    const auto is_issuer = [&own](const Certificate& one) { return has_signed(one, own); };
    const auto is_valid_issuer = [&](const Certificate& one) {
      return is_issuer(one) && !has_expired(one);
    };
    const bool issuer_expired =
        std::ranges::any_of(chain, is_issuer) && std::ranges::none_of(chain, is_valid_issuer) &&
        (!trust || std::ranges::none_of(trust->certificates(), is_valid_issuer));
    std::erase_if(chain, has_expired);
    return !has_expired(own) && !issuer_expired;
  }

  std::string use_certificate(const PemFile& cert, const PemFile& key) {
    PemFile::Contents read = cert.contents();
    if (!read.error.empty()) return read.error;
    chain = std::move(read.certificates);
    const PrivateKey secret = key.private_key();
    if (!secret) return key.says("has no private key in PEM or DER form, or one with a passphrase");
    const auto own = std::ranges::find_if(chain, [&secret](const Certificate& one) {
      return X509_check_private_key(one.get(), secret.get()) == 1;
    });
    if (own == chain.end()) return key.says("is not the key of the certificate in " + cert.path());
    std::rotate(chain.begin(), own, own + 1);
    if (!drop_expired_from_chain())
      return cert.says("has a certificate that has expired: make a new one");
    const auto is_added = [this](const Certificate& one) {
      return SSL_CTX_add1_chain_cert(context.get(), one.get()) == 1;
    };
    if (SSL_CTX_use_certificate(context.get(), chain.front().get()) != 1 ||
        SSL_CTX_use_PrivateKey(context.get(), secret.get()) != 1 ||
        !std::all_of(chain.begin() + 1, chain.end(), is_added))
      return cert.says("has a certificate whose key or signature is too weak");
    return {};
  }

  std::string use_authorities(const PemFile& ca) {
    PemFile::Contents read = ca.contents();
    if (!read.error.empty()) return read.error;
    trust = std::make_shared<TlsTrust>(std::move(read));
    // OpenSSL holds a raw pointer to `trust`, so make the context keep it alive.
    SSL_CTX* const plain = context.get();
    context = std::shared_ptr<SSL_CTX>(plain, [owner = context, kept = trust](SSL_CTX*) {});
    return trust->install(plain) ? "" : ca.says("has a certificate that OpenSSL does not take");
  }

  [[nodiscard]] WallTime begins() const {
    return chain.empty() ? WallTime() : wall_time_of(X509_get0_notBefore(chain.front().get()));
  }

  [[nodiscard]] std::optional<WallTime> expires() const {
    std::optional<WallTime> first = trust ? std::optional(trust->first_end()) : std::nullopt;
    for (const Certificate& one : chain)
      first = std::min(first.value_or(WallTime::max()), end_of(one));
    return first;
  }

  [[nodiscard]] std::string own_digest() const {
    std::string digest(EVP_MAX_MD_SIZE, '\0');
    if (!chain.empty())
      X509_digest(chain.front().get(), EVP_sha256(),
                  reinterpret_cast<unsigned char*>(digest.data()), nullptr);
    return digest;
  }

  /// Returns why the other end would refuse this node's certificate, or "" if local checks pass.
  [[nodiscard]] std::string flaw(const TlsContext::Settings& settings) const {
    if (settings.role == TlsRole::kClient) return {};
    X509* const own = chain.front().get();
    const auto says = [&settings](const std::string& what) {
      return settings.files.cert + " has a certificate that " + what;
    };
    if (begins() > std::chrono::system_clock::now()) return says("is not valid yet");
    if (X509_check_purpose(own, X509_PURPOSE_SSL_SERVER, 0) != 1)
      return says("lacks serverAuth, which a node needs");
    if (settings.node == 0) return {};
    if (X509_check_purpose(own, X509_PURPOSE_SSL_CLIENT, 0) != 1)
      return says("lacks clientAuth, which a node needs to dial its peers");
    if (!may_speak_for(own, settings.node))
      return says("is for another node than node " + std::to_string(settings.node));
    if (!settings.host.empty() && !names_host(own, settings.host))
      return says("does not name this node's host " + settings.host);
    if (settings.signed_by_ca && trust && !trust->vouches_for(chain))
      return says("no valid CA in " + settings.files.ca + " has signed");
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
      return "peers need the certificate of the CA that signed theirs";
    set_rules(settings);
    if (ca.given()) {
      if (std::string wrong = use_authorities(ca); !wrong.empty()) return wrong;
    } else if (role == TlsRole::kClient) {
      port::trust_system_roots(context.get());
      X509_STORE_set_flags(SSL_CTX_get_cert_store(context.get()), X509_V_FLAG_PARTIAL_CHAIN);
    }
    return cert.given() ? use_certificate(cert, key) : "";
  }
};

}  // namespace

void throw_exception_from_error(const TlsLoadError& error, const boost::source_location& where) {
  boost::throw_with_location(std::runtime_error(error.message), where);
}

boost::system::result<std::shared_ptr<TlsContext>, TlsLoadError> TlsContext::load(
    Settings settings) {
  // Disable OpenSSL's atexit handler, which would free its state while threads still use it.
  OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, nullptr);
  std::shared_ptr<TlsContext> context(new TlsContext(std::move(settings)));
  context->reload();
  const std::lock_guard lock(context->mutex_);
  if (!context->current_) return TlsLoadError{context->status_.reload_error};
  return context;
}

bool TlsContext::reload() {
  const PemFile cert(settings_.files.cert), key(settings_.files.key), ca(settings_.files.ca);
  const std::string fingerprint = cert.digest() + key.digest() + ca.digest();
  const WallTime now = std::chrono::system_clock::now();
  if (const std::lock_guard lock(mutex_);
      std::exchange(fingerprint_, fingerprint) == fingerprint && now < read_again_at_)
    return false;
  ContextDraft draft;
  std::string wrong = draft.fill(settings_, cert, key, ca);
  const std::string flaw = wrong.empty() ? draft.flaw(settings_) : "";
  const std::string own_digest = draft.own_digest();
  const auto expires = draft.expires();
  const bool ca_ends_first = draft.trust && expires == draft.trust->first_end();
  const auto lists_expire = draft.trust ? draft.trust->first_list_end() : std::nullopt;
  auto without_list =
      draft.trust ? draft.trust->authorities_without_list() : std::vector<std::string>();
  ERR_clear_error();
  const std::lock_guard lock(mutex_);
  read_again_at_ = draft.begins() > now ? draft.begins() : WallTime::max();
  // Refuse a new certificate that the other end would reject for a new reason. Always accept a
  // change of only the CA file, since it may withdraw trust.
  if (!flaw.empty() && current_ && own_digest != own_digest_ && flaw != status_.flaw) wrong = flaw;
  status_.reload_error = wrong;
  if (!wrong.empty()) return true;
  if (current_) ++status_.reloads;
  current_ = std::move(draft.context);
  own_digest_ = own_digest;
  status_.flaw = flaw;
  status_.expires = expires;
  status_.first_to_expire = ca_ends_first ? settings_.files.ca : settings_.files.cert;
  status_.revocation_list_expires = lists_expire;
  status_.authorities_without_list = std::move(without_list);
  status_.failures_before_reload = status_.failures;
  tickets_.clear();
  return true;
}

std::shared_ptr<void> TlsContext::count_plain_connection() {
  ++*open_plain_;
  const std::lock_guard lock(mutex_);
  ++status_.plain_connections;
  return {open_plain_.get(), [open = open_plain_](void*) { --*open; }};
}

bool TlsContext::is_for_host(const std::string& host) const {
  const std::lock_guard lock(mutex_);
  X509* const own = SSL_CTX_get0_certificate(current_.get());
  return own != nullptr && names_host(own, host);
}

TlsStatus TlsContext::status() const {
  const std::lock_guard lock(mutex_);
  TlsStatus status = status_;
  status.open_plain_connections = *open_plain_;
  return status;
}

ssl_st* TlsContext::new_connection(const std::string& address, std::shared_ptr<ssl_ctx_st>& rules) {
  const std::lock_guard lock(mutex_);
  rules = current_;
  SSL* const ssl = SSL_new(current_.get());
  const auto ticket = tickets_.find(address);
  if (ssl == nullptr || ticket == tickets_.end()) return ssl;
  // Give each connection a copy of the session, because an unclean close makes it non-resumable.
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
