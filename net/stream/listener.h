// A port on which connections are accepted: those of HTTP, of native clients or of peers.
#pragma once

#include <boost/system/result.hpp>
#include <functional>
#include <memory>
#include <string>

#include "net/loop/asio_loop.h"
#include "net/loop/socket.h"

namespace cairn::net {

class Listener {
 public:
  using Accepted = std::function<void(Socket)>;
  /// Gets the address that the port has now, and why that may not be its name's; empty: it is.
  using NameChecked = std::function<void(const SocketAddress& address, std::string trouble)>;

  explicit Listener(AsioLoop& loop) : loop_(loop) {}
  ~Listener() { stop(); }
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  /// Takes the port "host:port", on any thread. An empty host means every interface, and port 0 a
  /// free one. A name is looked up here, which blocks for 12 s at most. Fails with address_in_use
  /// and the like.
  [[nodiscard]] boost::system::result<void> open(const std::string& address);
  /// Returns the address that open() took.
  [[nodiscard]] const SocketAddress& address() const { return address_; }

  // These are called on the loop's thread, or while the loop does not run.

  /// Hands each connection to `accepted` from now on, never inside this call. A name other than
  /// "localhost" is looked up again every few seconds, and the port moves when its address does.
  void start(Accepted accepted, NameChecked checked = {});
  /// From hold() until resume(), new connections wait in the socket's queue.
  void hold();
  void resume();
  /// Gives the port back. A second call does nothing.
  void stop() noexcept;

 private:
  class Acceptor;

  AsioLoop& loop_;
  SocketAddress address_;
  std::shared_ptr<Acceptor> acceptor_;
};

}  // namespace cairn::net
