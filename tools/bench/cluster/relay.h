// A relay between the peers of --cluster, so that their links can be slowed or cut without
// privileges.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tools/lib/client/tcp_socket.h"

namespace cairn::tools::bench {

/// The link between any two nodes. The relay ends TCP at both sides, so it has no loss and no slow
/// start: a real link of this shape is worse.
struct LinkShape {
  std::chrono::milliseconds round_trip{0};
  std::uint64_t bytes_per_second = 0;  // in each direction; 0: no limit

  [[nodiscard]] bool is_plain() const { return round_trip.count() == 0 && bytes_per_second == 0; }
};

/// Carries the bytes of each connection made to route i's port to node i. While node i is cut off,
/// nothing moves on connections to it or from it: they stay open and silent, as with a network that
/// drops everything, and what was sent arrives after heal(). Who made a connection is looked up in
/// /proc among the nodes' processes.
class Relay {
 public:
  struct Route {
    std::uint16_t listen = 0;   // on 127.0.0.1
    std::uint16_t forward = 0;  // to 127.0.0.1
  };
  explicit Relay(std::vector<Route> routes);
  ~Relay();
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  [[nodiscard]] std::string start();
  void set_process(std::size_t node, pid_t pid);
  void set_shape(const LinkShape& shape);
  void cut(std::size_t node);
  void heal(std::size_t node);

 private:
  using Clock = std::chrono::steady_clock;
  struct Piece {
    Clock::time_point due;
    std::string bytes;  // None stand for the end of the connection.
    std::size_t written = 0;
  };
  struct Half {
    std::unique_ptr<TcpSocket> socket;
    std::size_t node = 0;     // at this end; the number of routes if it is not known
    std::deque<Piece> out{};  // to be written to this socket
    std::size_t out_bytes = 0;
    bool ended = false;  // Nothing more comes from this socket.
  };
  struct Link {
    Half dialler, target;
    bool dead = false;
  };

  void run();
  void accept(std::size_t route);
  [[nodiscard]] std::size_t who_dialled(std::uint16_t port);
  [[nodiscard]] bool silent(const Link& link);
  /// Reads from `from` if its link can take more, or else brings `wake` forward to when it can.
  void serve_input(Half& from, Half& to, Clock::time_point& wake);
  void receive(Half& from, Half& to);
  static bool flush(Half& half, Clock::time_point& wake);

  std::vector<Route> routes_;
  SocketLoop sockets_;
  std::vector<std::unique_ptr<TcpSocket>> listeners_;
  std::mutex mutex_;  // guards the three below
  std::vector<pid_t> processes_;
  std::vector<bool> cut_;
  LinkShape shape_;
  std::atomic<bool> stopping_{false};
  std::vector<Link> links_;  // the relay's thread
  std::vector<char> piece_;  // likewise
  /// Likewise. When the link from one node to another has carried all that it was given.
  std::map<std::pair<std::size_t, std::size_t>, Clock::time_point> free_at_;
  std::thread thread_;
};

}  // namespace cairn::tools::bench
