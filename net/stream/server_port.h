// A server's listening port. It accepts connections, limits their number, and distributes them over
// its ConnectionHosts, one per event loop. The limits apply to all hosts together.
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

#include "net/stream/connection_host.h"
#include "net/stream/listener.h"
#include "net/stream/tally.h"

namespace cairn::net {

class ServerPort : public std::enable_shared_from_this<ServerPort> {
 public:
  enum class Admission : std::uint8_t {
    kServe,
    kRefuse,  // The server tells the client that there are too many connections, and closes.
    kDrop,    // Too many are being refused already, so the server only counts the connection.
  };
  /// Both callbacks run on the thread of the ConnectionHost with index `host`.
  using Accepted = std::function<void(std::size_t host, Socket, Admission)>;
  using OnRound = std::function<void(std::size_t host)>;

  /// Serves connections on all `loops`. The first loop also accepts them.
  ServerPort(const std::vector<AsioLoop*>& loops, const ConnectionLimits& limits);

  /// See Listener::open().
  [[nodiscard]] boost::system::result<void> open(const std::string& address) {
    return listener_.open(address);
  }
  [[nodiscard]] const SocketAddress& address() const { return listener_.address(); }
  /// Starts accepting. `on_round` runs before each deadline sweep of a host that has connections.
  void start(Accepted accepted, OnRound on_round = {});
  /// Closes the listening socket. Call it on the first loop's thread, or when that loop is stopped.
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
  /// Says whether requests and their answers exceed the budget. Any thread may call this.
  [[nodiscard]] bool is_full() const { return budgets_->front() > bytes_max_; }

 private:
  struct Share {
    std::shared_ptr<ConnectionHost> host;
    std::uint64_t dealt = 0;  // sockets sent to the host; the accepting thread counts them
    Tally taken{};            // sockets that the host has received; its own thread counts them

    [[nodiscard]] std::size_t arriving() const { return dealt - taken.value(); }
  };
  struct Eviction;

  void run_at(std::size_t host, wal::Task task);
  // The functions below run on the accepting thread.
  void admit(Socket socket);
  [[nodiscard]] std::size_t places_taken() const;
  void find_oldest_newcomer(const std::shared_ptr<Eviction>& eviction);
  void evict(const std::shared_ptr<Eviction>& eviction);
  void end_eviction(Socket socket);
  void deal(Socket socket, Admission admission);

  const std::size_t connections_max_;
  const std::size_t bytes_max_;
  const std::shared_ptr<SharedBudgets> budgets_ = std::make_shared<SharedBudgets>();
  std::deque<Share> shares_;
  Listener listener_;
  Accepted accepted_;  // set before the first connection, and then constant
  std::size_t last_dealt_to_ = 0;
  std::atomic<bool> shutting_down_{false};
};

}  // namespace cairn::net
