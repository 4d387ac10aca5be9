// The byte stream under HTTP, the native protocol and the peers: one TCP connection, accepted or
// dialled. Every byte that a node or a client exchanges passes receive() and send(), and with a
// TlsContext it is encrypted here. Without one nothing is copied: the buffers are the owner's.
//
// A stream is a member of its owner, and belongs to the loop's thread. While its socket is open the
// loop keeps the owner alive.
#pragma once

#include <boost/system/error_code.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "net/loop/asio_loop.h"
#include "net/loop/socket.h"
#include "net/loop/turns.h"

namespace cairn::net {

class TlsContext;
class TlsLayer;
class TlsSession;

class Stream final : private Turns::Party {
 public:
  /// The stream's callbacks. None is called from inside a call to the stream, or after close().
  class Owner {
   public:
    /// Called when dial() has established the connection, including any TLS handshake.
    virtual void on_connected() {}
    /// Called when a receive() completes. 0 bytes mean end of input.
    virtual void on_received(std::size_t bytes) = 0;
    /// Called after each write to the socket. The send() is complete when unsent() is 0.
    virtual void on_sent() = 0;
    /// Called at the end of the loop's turn, if notify_at_turn_end() asked for it.
    virtual void on_turn_end() {}
    /// The stream has closed itself. `reason` is "closed" or, for a dial, "refused", "unreachable"
    /// or "timeout"; or one of the words of net/loop/lookup_failures.h and net/tls/tls_failures.h.
    virtual void on_failed(const char* reason) = 0;

   protected:
    ~Owner() = default;
  };

  Stream(AsioLoop& loop, Owner& owner);
  ~Stream();
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  /// Starts on an accepted socket. `holder` is the object that this stream is a member of. With
  /// `tls`, data flows once the handshake is done, for which the owner must enforce a timeout. If
  /// the context accepts plaintext too, the first byte received selects TLS or plaintext.
  void adopt(Socket socket, const std::shared_ptr<void>& holder,
             std::shared_ptr<TlsContext> tls = {});
  /// See TlsSession::accept_http2(). Call it before adopt().
  void accept_http2() { accepts_http2_ = true; }
  /// Starts by connecting to "host:port". The addresses of a name are tried with overlapping
  /// attempts. While its look-up is slow or fails, its last good addresses are used. Without those,
  /// the dial waits up to a second for the look-up.
  void dial(const std::string& address, const std::shared_ptr<void>& holder,
            std::shared_ptr<TlsContext> tls = {});
  /// Says whether the dial waits for a look-up, or has addresses that it has not tried yet.
  [[nodiscard]] bool is_finding_address() const;
  /// Returns the session, which knows the other end's certificate. Returns null without TLS, and
  /// during the handshake.
  [[nodiscard]] const TlsSession* tls() const;
  /// Says whether the stream uses TLS. Also true until a plaintext client's first byte has arrived.
  [[nodiscard]] bool uses_tls() const { return tls_ != nullptr; }
  [[nodiscard]] bool connected() const { return state_ == State::kConnected; }
  /// Gives access to the options of a connected stream's socket.
  [[nodiscard]] SocketView socket() const;
  /// Keeps the stream from waiting behind others; see Turns::prioritise().
  void prioritise() { Turns::prioritise(*this); }

  // receive(), send() and notify_at_turn_end() do nothing unless the stream is connected.

  /// Reads into `space`, which is not empty, as soon as bytes arrive. One read runs at a time.
  void receive(std::span<char> space);
  /// Writes all `pieces`, which must be non-empty and stay valid until unsent() is 0. Each but the
  /// last is freed once it is sent. Only one send() may be in progress.
  void send(std::span<std::string> pieces);
  /// Asks for one on_turn_end(), in which all that a turn has produced can be sent together.
  void notify_at_turn_end();

  /// Returns the bytes of the current send() that the kernel has not taken yet.
  [[nodiscard]] std::size_t unsent() const { return tls_ ? unsent_through_tls() : unsent_; }
  /// Returns the bytes that the kernel has taken since the start.
  [[nodiscard]] std::uint64_t bytes_sent() const;

  /// Offers the unsent bytes to the kernel again. It reports room only once a third of its buffer
  /// is free, so without this bytes_sent() cannot tell a slow reader from a stalled one.
  void retry_send() {
    if (connected() && awaits_room_) write_soon();
  }
  /// Fails the stream if the other machine has stopped acknowledging what is sent to it. A server
  /// calls this regularly, because keep-alive probes watch only a quiet connection.
  void check_peer(std::chrono::steady_clock::time_point now);

  /// Shuts down the write side; reading continues. Returns false if the connection is gone.
  bool end_output();
  /// Closes at once and drops what is unsent.
  void close() noexcept override;

 private:
  friend class TlsLayer;
  enum class State { kNew, kDialling, kSecuring, kConnected, kClosed };
  struct Dial;
  struct Wire;

  std::size_t read(Turns::Input input) override;
  void on_turn_end() override;
  void write() override;
  void await_input() override;

  [[nodiscard]] std::shared_ptr<Party> as_party();
  /// Returns a handler for Asio, which has `step` run in a turn unless the stream is closed by
  /// then.
  [[nodiscard]] auto in_turn(auto step);
  /// Runs `step` after the delay, unless the dial has ended.
  void continue_dial_after(std::chrono::milliseconds delay, std::function<void()> step);
  void look_up(const HostPort& name);
  void connect_to(std::vector<SocketAddress> addresses);
  void connect_to_next();
  void finish_connect(std::size_t attempt, boost::system::error_code result);
  void announce_connected();
  [[nodiscard]] bool choose_by_first_byte();
  void receive_from_socket(std::span<char> space);
  void send_to_socket(std::span<std::string> pieces);
  void request_turn_end();
  [[nodiscard]] std::size_t unsent_through_tls() const;
  void expect_input();
  [[nodiscard]] Turns::Input read_now();
  void write_soon();
  void await_room();
  void fail(const char* reason);
  void fail_soon(const char* reason);

  AsioLoop& loop_;
  Turns& turns_;
  Owner& owner_;
  std::weak_ptr<void> holder_;
  State state_ = State::kNew;
  std::unique_ptr<Wire> wire_;  // the socket, while it is open
  std::unique_ptr<Dial> dial_;
  std::unique_ptr<TlsLayer> tls_;
  std::chrono::steady_clock::time_point next_peer_check_{};
  bool accepts_http2_ = false;
  bool may_be_plain_ = false;          // Plaintext is allowed, and no byte has arrived yet.
  std::shared_ptr<void> plain_count_;  // See TlsContext::count_plain_connection().

  std::span<char> space_;       // empty unless a receive() is pending
  bool expects_input_ = false;  // A call of read() is on its way.

  std::span<std::string> pieces_;
  std::size_t offset_ = 0;  // bytes of the first piece that have been sent
  std::size_t unsent_ = 0;
  std::uint64_t bytes_sent_ = 0;
  bool awaits_room_ = false;
  bool asio_awaits_room_ = false;  // This wait outlasts a retry_send().
  bool awaits_turn_end_ = false;
  bool owner_awaits_turn_end_ = false;
};

}  // namespace cairn::net
