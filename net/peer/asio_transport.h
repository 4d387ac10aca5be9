// The peers' transport over TCP. It belongs to the loop's thread, which must be the home executor
// of everything above it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "net/loop/asio_loop.h"
#include "net/peer/transport.h"
#include "net/wire/wire.h"

namespace cairn::net {

class TlsContext;

struct AsioTransportLimits {
  std::size_t frame_bytes_max = kFrameBytesMax;
  std::size_t untrusted_frame_bytes_max = kUntrustedFrameBytesMax;
  std::chrono::milliseconds untrusted_timeout{5000};  // from accept or dial to trust()
  std::size_t untrusted_connections_max = 256;   // accepted ones; an old one gives way to a new
  std::size_t queue_bytes_max = 96u << 20;       // per connection, waiting to be written
  std::chrono::milliseconds peer_timeout{5000};  // bytes sent and not acknowledged for so long
};

class AsioTransport final : public Transport {
 public:
  /// `listen`: "host:port", port 0 for any, empty for no listener. A name is resolved in start(),
  /// which then may block; see Listener::open(). `warn` is told when that name's address changes,
  /// and of each new listen_warning().
  AsioTransport(AsioLoop& loop, std::string listen, AsioTransportLimits limits = {},
                std::shared_ptr<TlsContext> tls = {},
                std::function<void(const std::string&)> warn = {});
  /// On the home executor, or after the loop's thread has gone; not from a callback.
  ~AsioTransport() override;
  AsioTransport(const AsioTransport&) = delete;
  AsioTransport& operator=(const AsioTransport&) = delete;

  /// May be called before the loop runs. Fails with address_in_use and the like.
  [[nodiscard]] boost::system::result<void> start(Callbacks callbacks) override;
  ConnectionId dial(const std::string& address) override;
  bool send(ConnectionId connection, std::string frames) override;
  [[nodiscard]] std::size_t queued_bytes(ConnectionId connection) const override;
  void close(ConnectionId connection) override;
  void trust(ConnectionId connection) override;
  [[nodiscard]] bool speaks_for(ConnectionId connection, std::uint64_t node,
                                const std::string& address) const override;
  void stop() override;

  /// Of the listener, after start(); 0 without one.
  [[nodiscard]] std::uint16_t port() const;
  /// Says why peers may not reach the listener by its name. It is empty if nothing is known of
  /// that.
  [[nodiscard]] std::string listen_warning() const;
  /// Counts the connections that gave way because too many had not said hello yet.
  [[nodiscard]] std::uint64_t turned_away() const;

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;  // Posted tasks and timers hold it too.
};

}  // namespace cairn::net
