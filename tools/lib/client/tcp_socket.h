// The programs' TCP sockets, on Asio. They belong to one thread, which runs their loop itself.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "net/loop/socket.h"
#include "tools/lib/client/http_message.h"

namespace cairn::tools {

/// It is enough for the system's resolver to pass over a name server that is down.
inline constexpr std::chrono::seconds kLookupTimeout{7};

/// It must outlive its sockets.
class SocketLoop {
 public:
  using Deadline = std::chrono::steady_clock::time_point;

  /// Throws std::runtime_error if the process has no descriptor left.
  SocketLoop();
  ~SocketLoop();
  SocketLoop(const SocketLoop&) = delete;
  SocketLoop& operator=(const SocketLoop&) = delete;

  /// Waits until the deadline for a socket to become ready, and tells it. It may return in vain.
  void run_one(Deadline deadline);
  /// Has run_one() return. Any thread may call it.
  void wake();

 private:
  friend class TcpSocket;
  struct State;
  const std::unique_ptr<State> state_;
};

/// One connection, or one listening socket. No call blocks, except wait() and a name's look-up.
class TcpSocket {
 public:
  enum class For { kInput, kRoom };
  /// What a read or write has done. A read of no bytes without an error is the end of the input.
  struct Transfer {
    std::size_t bytes = 0;
    bool would_block = false;
    std::string error;
  };

  /// `on_ready` runs in the loop whenever a wait has ended. It may destroy the socket.
  explicit TcpSocket(SocketLoop& loop, std::function<void(For)> on_ready = {});
  ~TcpSocket();
  TcpSocket(const TcpSocket&) = delete;
  TcpSocket& operator=(const TcpSocket&) = delete;

  /// Begins to connect, which is a wait for room unless it fails at once. A look-up that outlasts
  /// its timeout goes on, for the next call.
  void connect(const Endpoint& endpoint, std::chrono::milliseconds lookup_timeout = kLookupTimeout);
  /// Tries the addresses in turn. All but the last are given a moment each.
  void connect(std::vector<net::SocketAddress> addresses);
  void adopt(net::Socket socket);
  /// Says why connect() or adopt() has failed, or is empty.
  [[nodiscard]] const std::string& failure() const;
  [[nodiscard]] bool is_connecting() const;
  [[nodiscard]] net::SocketView view() const;

  /// Begins to wait, unless it does so already or is connecting.
  void await(For what);
  [[nodiscard]] bool awaits(For what) const;
  /// Runs the loop until await() has ended. Returns false at the deadline.
  [[nodiscard]] bool wait(For what, SocketLoop::Deadline deadline);

  [[nodiscard]] Transfer receive(std::span<char> space);
  [[nodiscard]] Transfer send(std::string_view bytes);

 private:
  struct State;
  SocketLoop& loop_;
  const std::shared_ptr<State> state_;  // Asio's handlers share it.
};

}  // namespace cairn::tools
