// The TLS layer between a Stream's owner and its socket. The TlsSession works only on memory
// buffers, so socket reads and writes are still made in the loop's turns.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "net/stream/stream.h"
#include "net/tls/tls_session.h"

namespace cairn::net {

/// The first byte of every TLS connection. No frame and no HTTP request begins with it.
inline constexpr char kTlsHandshakeRecord = 22;

class TlsLayer {
 public:
  /// `address` is the one that was dialled, or empty for an accepted connection.
  TlsLayer(Stream& stream, std::shared_ptr<TlsContext> context, std::string address);

  /// Starts TLS once the socket is connected.
  void begin();
  /// Hands the owner's pending calls back to the stream, because the other end speaks no TLS.
  /// Nothing has been read yet.
  void step_aside();
  /// Returns null until the handshake is done.
  [[nodiscard]] const TlsSession* session() const { return ready_ ? &*shared_->session : nullptr; }
  /// Returns why the connection failed, if TLS was the cause, and `otherwise` if not.
  [[nodiscard]] const char* failure_or(const char* otherwise) const {
    return failure_ != nullptr ? failure_ : otherwise;
  }

  // The TLS implementations of the Stream functions with the same names.
  void receive(std::span<char> space);
  void send(std::span<std::string> pieces);
  void end_output();
  [[nodiscard]] std::size_t unsent() const { return unsent_; }
  [[nodiscard]] std::uint64_t bytes_sent() const { return bytes_sent_; }

  // The stream calls these functions for events of its socket.
  void on_received(std::size_t bytes);
  void on_sent();
  void on_turn_end();

 private:
  /// The state that a handshake step on another thread keeps alive, whatever becomes of the stream.
  struct Shared {
    std::optional<TlsSession> session;  // for an accepted connection, made at its first record
    std::vector<char> input;
  };

  [[nodiscard]] bool is_open() const { return stream_.state_ != Stream::State::kClosed; }
  void handshake_aside();
  void after_handshake_step();
  void read_wire();
  void deliver();
  void write_wire();
  void give_up();

  Stream& stream_;
  const std::shared_ptr<TlsContext> context_;
  const std::string address_;
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  bool ready_ = false;  // the handshake is done
  bool aside_ = false;  // another thread has the session
  const char* failure_ = nullptr;

  std::span<char> space_;        // the owner's buffer, while its receive() is pending
  std::size_t hello_bytes_ = 0;  // the bytes so far of an incomplete first record
  bool reading_ = false;
  bool input_filled_ = false;
  bool wire_ended_ = false;
  bool delivery_due_ = false;

  std::span<std::string> pieces_;  // the owner's pieces, from the first not fully encrypted
  std::size_t offset_ = 0;
  std::string records_;              // encrypted bytes being written to the socket
  std::size_t plain_in_flight_ = 0;  // the owner's bytes in records_ that do not count as sent yet
  std::size_t unsent_ = 0;
  std::uint64_t bytes_sent_ = 0;
  bool ending_ = false;
};

}  // namespace cairn::net
