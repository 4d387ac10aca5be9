// One TLS connection without a socket: bytes from the wire go in, bytes for the wire come out. One
// thread uses it at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "net/tls/tls_context.h"

struct bio_st;

namespace cairn::net {

class TlsSession {
 public:
  /// Makes a client session for `address` ("host:port"), whose host the other end's certificate
  /// must name. Without an address, makes a server session.
  explicit TlsSession(std::shared_ptr<TlsContext> context, std::string address = {});
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  /// Makes a client offer HTTP/2 alone, without which a gRPC server hangs up. Call this before the
  /// handshake.
  void ask_for_http2();
  /// Makes a server agree to HTTP/2 with clients that do not offer HTTP/1.1. Call this before the
  /// handshake.
  void accept_http2() { accepts_http2_ = true; }

  /// Supplies bytes read from the socket. They must stay valid until has_input() is false.
  void feed(std::string_view bytes) { input_ = bytes; }
  [[nodiscard]] bool has_input() const { return !input_.empty(); }
  /// Holds the bytes for the wire. The caller removes what it sends.
  [[nodiscard]] std::string& output() { return output_; }

  /// Takes the handshake as far as the input allows. This may compute for a millisecond.
  void handshake();
  [[nodiscard]] bool established() const { return established_; }
  /// Decrypts into `space` and returns the number of bytes. If that does not fill `space`, the
  /// input is used up, or the connection has ended or failed.
  [[nodiscard]] std::size_t read(std::span<char> space);
  /// Says whether read() has bytes left over from a record that did not fit.
  [[nodiscard]] bool has_decrypted() const;
  /// Encrypts all of the bytes into output().
  void write(std::string_view bytes);
  /// Tells the other end that nothing more will be written.
  void end_output();
  /// Says whether the other end has ended its output.
  [[nodiscard]] bool input_ended() const { return input_ended_; }
  /// Returns null, or a reason from net/tls/tls_failures.h, in which case output() may hold an
  /// alert.
  [[nodiscard]] const char* failure() const { return failure_; }

  // These functions concern the certificate that the other end showed, once the session is
  // established.

  /// Says whether the certificate names this host and, since several nodes may share a host, no
  /// other node's id.
  [[nodiscard]] bool peer_speaks_for(std::uint64_t node, const std::string& host) const;
  /// Says whether the other end has shown a certificate, which the handshake has then verified.
  [[nodiscard]] bool peer_is_verified() const;
  /// Returns the subject's common name, or an empty string unless there is a certificate with
  /// exactly one.
  [[nodiscard]] std::string peer_common_name() const;

  /// OpenSSL calls this with each session ticket that a client receives.
  static int on_ticket(ssl_st* ssl, ssl_session_st* ticket);
  /// OpenSSL calls this with the protocols that a client offers (ALPN).
  static int on_protocols(ssl_st* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                          const unsigned char* offered, unsigned offered_size, void* unused);

 private:
  static int on_wire_read(bio_st* wire, char* bytes, int size);
  static int on_wire_write(bio_st* wire, const char* bytes, int size);
  void keep_buffers_if_busy();
  /// Interprets the result of an OpenSSL call, and notes an end of input or a failure.
  void judge(int result);
  void fail(const char* reason);

  const std::shared_ptr<TlsContext> context_;
  const std::string address_;
  std::shared_ptr<ssl_ctx_st> rules_;
  ssl_st* const ssl_;
  std::string_view input_;
  std::string output_;
  std::string opening_;  // the first bytes from the wire, as many as a record's header has
  unsigned reads_ = 0;
  bool accepts_http2_ = false;
  bool keeps_buffers_ = false;
  bool established_ = false;
  bool input_ended_ = false;
  bool output_ended_ = false;
  const char* failure_ = nullptr;
};

}  // namespace cairn::net
