#include "net/tls/tls_session.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <ctime>
#include <utility>

#include "net/address.h"
#include "net/tls/tls_names.h"

namespace cairn::net {
namespace {

const char* reason_of_verdict(long verdict) {
  switch (verdict) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return "tls_expired";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "tls_not_yet_valid";
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      return "tls_self_signed";
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:  // another authority of the same name
      return "tls_unknown_authority";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return "tls_wrong_host";
    case X509_V_ERR_CERT_REVOKED:
      return "tls_revoked";
    case X509_V_ERR_UNABLE_TO_GET_CRL:
    case X509_V_ERR_CRL_HAS_EXPIRED:
      return "tls_revocations_unknown";
    case X509_V_ERR_INVALID_PURPOSE:
      return "tls_wrong_purpose";
    default:
      return "tls_bad_certificate";
  }
}

const char* reason_of_error(int error) {
  switch (error) {
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return "tls_no_certificate";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return "tls_ours_expired";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
    case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:
      return "tls_ours_unknown";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
      return "tls_ours_revoked";
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
      return "tls_ours_refused";
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
      return "tls_ours_missing";
    case SSL_R_HTTP_REQUEST:
    case SSL_R_HTTPS_PROXY_REQUEST:
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
      return "tls_not_spoken";
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
      return "tls_incompatible";
    default:
      return "tls_broken";
  }
}

constexpr std::size_t kRecordHeaderBytes = 5;

/// Says whether a connection's first bytes are an HTTP method, or the beginning of a longer method.
/// OpenSSL itself knows only four methods.
bool opens_like_http(std::string_view opening) {
  const std::size_t end = opening.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ");
  return opening.size() == kRecordHeaderBytes &&
         (end == std::string_view::npos || (end > 0 && opening[end] == ' '));
}

long on_wire_control(BIO* /*wire*/, int command, long /*number*/, void* /*data*/) {
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

}  // namespace

TlsSession::TlsSession(std::shared_ptr<TlsContext> context, std::string address)
    : context_(std::move(context)),
      address_(std::move(address)),
      ssl_(context_->new_connection(address_, rules_)) {
  static BIO_METHOD* const method = [] {
    BIO_METHOD* const made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "cairn");
    if (made == nullptr) return made;
    BIO_meth_set_read(made, on_wire_read);
    BIO_meth_set_write(made, on_wire_write);
    BIO_meth_set_ctrl(made, on_wire_control);
    return made;
  }();
  BIO* const wire = ssl_ != nullptr && method != nullptr ? BIO_new(method) : nullptr;
  if (wire == nullptr) {
    fail("tls_broken");
    return;
  }
  BIO_set_data(wire, this);
  SSL_set_bio(ssl_, wire, wire);
  SSL_set_app_data(ssl_, this);
  if (address_.empty()) {
    SSL_set_accept_state(ssl_);
    return;
  }
  SSL_set_connect_state(ssl_);
  const auto target = parse_dialable(address_);
  if (!target || !expect_host(ssl_, target->host)) fail("tls_wrong_host");
}

TlsSession::~TlsSession() {
  SSL_free(ssl_);
  if (keeps_buffers_) context_->return_buffers();
}

void TlsSession::ask_for_http2() {
  constexpr unsigned char kProtocols[] = {2, 'h', '2'};
  if (ssl_ != nullptr && SSL_set_alpn_protos(ssl_, kProtocols, sizeof kProtocols) != 0)
    fail("tls_broken");
}

int TlsSession::on_protocols(ssl_st* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                             const unsigned char* offered, unsigned offered_size,
                             void* /*unused*/) {
  static constexpr unsigned char kOurs[] = "\x08http/1.1\x02h2";
  unsigned char* common = nullptr;
  if (!static_cast<TlsSession*>(SSL_get_app_data(ssl))->accepts_http2_ ||
      SSL_select_next_proto(&common, chosen_size, kOurs, sizeof kOurs - 1, offered, offered_size) !=
          OPENSSL_NPN_NEGOTIATED)
    return SSL_TLSEXT_ERR_NOACK;
  *chosen = common;
  return SSL_TLSEXT_ERR_OK;
}

int TlsSession::on_wire_read(bio_st* wire, char* bytes, int size) {
  std::string_view& input = static_cast<TlsSession*>(BIO_get_data(wire))->input_;
  BIO_clear_retry_flags(wire);
  if (input.empty()) {
    BIO_set_retry_read(wire);
    return -1;
  }
  const std::size_t taken = input.copy(bytes, static_cast<std::size_t>(size));
  input.remove_prefix(taken);
  return static_cast<int>(taken);
}

int TlsSession::on_wire_write(bio_st* wire, const char* bytes, int size) {
  try {
    static_cast<TlsSession*>(BIO_get_data(wire))->output_.append(bytes, size);
    return size;
  } catch (...) {  // No exception may pass through OpenSSL.
    return -1;
  }
}

int TlsSession::on_ticket(ssl_st* ssl, ssl_session_st* ticket) {
  const auto* const session = static_cast<TlsSession*>(SSL_get_app_data(ssl));
  try {
    session->context_->keep_ticket(session->address_, ticket);
  } catch (...) {  // Without the ticket the next handshake is a full one.
  }
  return 0;
}

void TlsSession::handshake() {
  if (established_ || failure_ != nullptr) return;
  opening_ += input_.substr(0, kRecordHeaderBytes - opening_.size());
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_);
  if (result != 1) return judge(result);
  // Check the expiry here: a resumed session does not verify the certificate again.
  const X509* const shown = SSL_get0_peer_certificate(ssl_);
  if (shown != nullptr && ASN1_TIME_cmp_time_t(X509_get0_notAfter(shown), std::time(nullptr)) < 0)
    return fail("tls_expired");
  established_ = true;
  context_->count_handshake(SSL_session_reused(ssl_) == 1);
}

/// Lets a busy connection keep its buffers. Otherwise a server allocates and frees 16 KiB for each
/// record that it reads or writes.
void TlsSession::keep_buffers_if_busy() {
  constexpr unsigned kReadsOfBusyConnection = 64;
  if (keeps_buffers_ || ++reads_ % kReadsOfBusyConnection != 0) return;
  keeps_buffers_ = context_->lend_buffers();
  if (keeps_buffers_) SSL_clear_mode(ssl_, SSL_MODE_RELEASE_BUFFERS);
}

std::size_t TlsSession::read(std::span<char> space) {
  keep_buffers_if_busy();
  // Clear errors that other code on this thread left, or they would count as this connection's.
  if (ERR_peek_error() != 0) ERR_clear_error();
  std::size_t filled = 0;
  while (filled < space.size() && !input_ended_ && failure_ == nullptr &&
         (has_input() || has_decrypted())) {
    std::size_t got = 0;
    if (SSL_read_ex(ssl_, space.data() + filled, space.size() - filled, &got) != 1) judge(0);
    filled += got;
  }
  return filled;
}

bool TlsSession::has_decrypted() const {
  return SSL_pending(ssl_) > 0;
}

void TlsSession::write(std::string_view bytes) {
  std::size_t written = 0;
  if (failure_ == nullptr && SSL_write_ex(ssl_, bytes.data(), bytes.size(), &written) != 1)
    fail("tls_broken");
}

void TlsSession::end_output() {
  if (established_ && failure_ == nullptr && !std::exchange(output_ended_, true))
    SSL_shutdown(ssl_);
  ERR_clear_error();
}

void TlsSession::judge(int result) {
  const int outcome = SSL_get_error(ssl_, result);
  if (outcome == SSL_ERROR_WANT_READ) return;
  if (established_ && outcome == SSL_ERROR_ZERO_RETURN) {
    input_ended_ = true;
    return;
  }
  const int error = ERR_GET_REASON(ERR_peek_last_error());
  if (address_.empty() && opens_like_http(opening_)) {
    output_ = context_->settings().answer_to_plain_http;
    const std::size_t head_end = output_.find("\r\n\r\n");
    if (opening_.starts_with("HEAD") && head_end != std::string::npos) output_.resize(head_end + 4);
  }
  const long verdict = SSL_get_verify_result(ssl_);
  fail(verdict != X509_V_OK ? reason_of_verdict(verdict) : reason_of_error(error));
}

void TlsSession::fail(const char* reason) {
  ERR_clear_error();
  failure_ = reason;
  context_->count_failure(reason);
}

bool TlsSession::peer_speaks_for(std::uint64_t node, const std::string& host) const {
  X509* const shown = established_ ? SSL_get0_peer_certificate(ssl_) : nullptr;
  return shown != nullptr && names_host(shown, host) && may_speak_for(shown, node);
}

bool TlsSession::peer_is_verified() const {
  return established_ && SSL_get0_peer_certificate(ssl_) != nullptr;
}

std::string TlsSession::peer_common_name() const {
  const X509* const shown = established_ ? SSL_get0_peer_certificate(ssl_) : nullptr;
  if (shown == nullptr) return {};
  const X509_NAME* const subject = X509_get_subject_name(shown);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0) return {};
  unsigned char* text = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  std::string name = size > 0 ? std::string(reinterpret_cast<const char*>(text), size) : "";
  OPENSSL_free(text);
  return name;
}

}  // namespace cairn::net
