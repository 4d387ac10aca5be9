// The port of a server. It accepts connections, limits their number, and deals them out to its
// ConnectionHosts, of which there is one for each loop that serves. The limits hold for all of
// them together.
//
// A port is made by std::make_shared. Any thread may call it, unless a function says otherwise. A
// call takes effect on a host at once if it is made on that host's thread, and otherwise soon.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "net/connection_host.h"
#include "net/listener.h"
#include "net/tally.h"

namespace cairn::net {

class ServerPort : public std::enable_shared_from_this<ServerPort> {
 public:
  enum class Admission : std::uint8_t {
    kServe,
    kRefuse,  // The server tells the client that there are too many connections, and closes.
    kDrop,    // Too many are being refused already, so the server only counts the connection.
  };
  /// These two run on the thread of the host whose index they get.
  using Accepted = std::function<void(std::size_t host, Socket, Admission)>;
  using OnRound = std::function<void(std::size_t host)>;

  /// The first of the loops also accepts.
  ServerPort(const std::vector<AsioLoop*>& loops, const ConnectionLimits& limits);

  /// See Listener::open().
  [[nodiscard]] boost::system::result<void> open(const std::string& address) {
    return listener_.open(address);
  }
  [[nodiscard]] const SocketAddress& address() const { return listener_.address(); }
  /// `on_round` runs before each round of a host. A host without connections makes no rounds.
  void start(Accepted accepted, OnRound on_round = {});
  /// Gives the port back. Call it on the first loop's thread, or while that loop does not run.
  void stop_accepting() noexcept { listener_.stop(); }

  /// See ConnectionHost::drain_after(). The port goes on accepting.
  void drain_after(std::optional<std::chrono::milliseconds> delay);
  /// Stops accepting, and drains all connections. `done` is called when none is left, on the thread
  /// of one of the hosts and perhaps inside this call. A second call does nothing.
  void shut_down(std::function<void()> done = {});
  [[nodiscard]] bool is_shutting_down() const { return shutting_down_; }

  [[nodiscard]] const std::shared_ptr<ConnectionHost>& host(std::size_t index) const {
    return shares_[index].host;
  }
  [[nodiscard]] std::size_t connections() const;
  [[nodiscard]] std::size_t bytes() const;

 private:
  struct Share {
    std::shared_ptr<ConnectionHost> host;
    std::uint64_t dealt = 0;  // counted by the thread that accepts
    Tally taken{};            // counted by the host's thread

    [[nodiscard]] std::size_t arriving() const { return dealt - taken.value(); }
  };
  struct Eviction;

  void run_at(std::size_t host, wal::Task task);
  // These run on the thread that accepts.
  void admit(Socket socket);
  [[nodiscard]] std::size_t places_taken() const;
  void find_oldest_newcomer(const std::shared_ptr<Eviction>& eviction);
  void evict(const std::shared_ptr<Eviction>& eviction);
  void end_eviction(Socket socket);
  void deal(Socket socket, Admission admission);

  const std::size_t connections_max_;
  std::deque<Share> shares_;
  Listener listener_;
  Accepted accepted_;  // set before the first connection, and then constant
  std::size_t last_dealt_to_ = 0;
  std::atomic<bool> shutting_down_{false};
};

}  // namespace cairn::net
