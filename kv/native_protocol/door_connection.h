// One client's connection at a node: its hello, its requests, its bounds. Loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <stop_token>
#include <string_view>

#include "kv/native_protocol/messages.h"
#include "kv/node/access/caller.h"
#include "net/stream/connection_host.h"
#include "net/stream/frame_stream.h"

namespace cairn::kv::door {

class DoorServer;

class DoorConnection final : public net::HostedConnection,
                             public net::FrameStream::Owner,
                             public std::enable_shared_from_this<DoorConnection> {
 public:
  /// `server` outlives it, or aborts it first.
  DoorConnection(DoorServer& server, std::uint64_t number);

  /// The connection keeps itself alive from here until it closes.
  void adopt(net::Socket socket, std::shared_ptr<net::TlsContext> tls);
  /// Returns who asks on this connection. Until its hello that is nobody, who has no rights.
  [[nodiscard]] const Caller& caller() const { return caller_; }

  /// The answer of a request that was begun with admit().
  void answer(Reply reply, std::size_t request_bytes);
  /// Returns the token that stops a request's wait when the client cancels it or hangs up.
  [[nodiscard]] std::stop_token begin_wait(std::uint64_t request);
  void say_map();
  /// Says why, and closes when that is sent.
  void goodbye(Reason reason, std::uint32_t retry_after_ms = 0);

  /// Says whether it has said hello, with credentials that the gate took.
  [[nodiscard]] bool established() const override { return client_ != 0 && !map_hidden_; }
  [[nodiscard]] Status poll(Time now) override;
  void on_timeout(Phase phase) override;
  void drain() override { goodbye(Reason::kStopping); }
  void abort(AbortCause cause) override;

 private:
  enum class State { kHello, kUp, kClosing, kClosed };

  void on_frame(const net::FrameView& frame) override;
  void on_read_end() override;
  void on_bad_frame(const char* reason) override;
  void on_closed(const char*) override { close(); }

  [[nodiscard]] bool addressed_right(const net::FrameHeader& header) const;
  void on_hello(const net::FrameHeader& header, std::string_view payload);
  void on_request(std::string_view payload);
  /// Null: it may be begun; else the bound that it meets.
  [[nodiscard]] const char* over(const Request& request, std::size_t bytes);
  [[nodiscard]] bool may_open_session();
  void send(const Reply& reply);
  void refuse(std::uint64_t request, const char* bound);
  void reject(const char* reason, Reason why = Reason::kGarbage);
  void recharge();
  void cancel_wait(std::uint64_t request);
  void end_waits();
  /// This may destroy the object.
  void close();
  [[nodiscard]] Envelope envelope() const;

  DoorServer* server_;
  std::shared_ptr<DoorConnection> self_;
  const std::shared_ptr<net::FrameStream> stream_;
  Caller caller_;
  bool map_hidden_ = false;  // The gate kept the map back. A new token may be known soon.
  bool owes_map_ = false;    // It was hidden, or too much was unsent; poll() tries again.
  State state_ = State::kHello;
  std::uint64_t client_ = 0;  // its own number, from its hello
  std::uint16_t protocol_ = kProtocolMin;
  std::map<std::uint64_t, std::stop_source> waits_;  // by the id of their request
  std::size_t in_flight_ = 0;
  std::size_t bytes_in_flight_ = 0;
  struct Openings {
    std::uint32_t map_epoch = 0;
    Time until{};
    std::size_t count = 0;
  } sessions_opened_;
  Time since_ = net::ConnectionHost::now();  // accepted; later: closing
  Time read_at_ = since_;                    // when it was last seen to have read
  Time sent_at_ = since_;                    // when the client was last seen to take bytes
  std::uint64_t bytes_read_ = 0;
  std::uint64_t bytes_sent_ = 0;
};

}  // namespace cairn::kv::door
