// The HTTP/JSON API of a store.
//
//   auto server = cairn::http::Server::start(store, {.listen = "127.0.0.1:8001"}).value();
//
// The server lives on the store's loop thread, unless ServerOptions::io_threads asks for more. Stop
// it before the store: what is in flight still wants its answer.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cairn/kv/error.h"
#include "cairn/kv/store.h"

namespace cairn::http {

/// <cairn/http/option_ranges.h> has the range of each numeric field.
struct ServerOptions {
  /// "host:port"; port 0 takes a free one (see Server::port()). A host is an address, "[address]"
  /// or a name that resolves to one.
  std::string listen = "127.0.0.1:8001";
  /// Names a request may have in `Host`, besides IP literals, "localhost", and the hosts that
  /// `listen` and the addresses of the cluster's members name. Without port.
  std::vector<std::string> allowed_hosts{};
  /// Foreign origins that may send requests, as browsers write them: "https://ui.example:8443".
  std::vector<std::string> allowed_origins{};

  /// A request's body, and so a value. Transactions have txn_body_bytes_max.
  std::size_t body_bytes_max = 1u << 20;
  /// All header fields together, and how many. A browser sends the cookies of every program on the
  /// same host, whatever its port.
  std::size_t head_bytes_max = 32u << 10;
  std::size_t fields_max = 100;
  /// The request target.
  std::size_t target_bytes_max = 16u << 10;
  /// A connection over this number is answered `overloaded`.
  std::size_t connections_max = 10'000;
  /// Requests of one connection that are under way at once.
  std::size_t pipeline_max = 16;
  /// Request bodies being read and answers not yet sent, over all connections; new requests are
  /// answered `overloaded` beyond.
  std::size_t buffer_bytes_max = 64u << 20;
  /// Items of a page: with a cursor but no limit, and at most. A list without both has all its
  /// items, or fails.
  std::uint32_t list_limit_default = 100;
  std::uint32_t list_limit_max = 10'000;
  /// Keys that a prefix delete with a cursor but no limit deletes; at most list_limit_max.
  std::uint32_t remove_limit_default = 1000;

  /// From a request's first byte to the end of its head; to the end of its body.
  std::chrono::milliseconds head_timeout{10'000};
  std::chrono::milliseconds request_timeout{30'000};
  /// Between requests.
  std::chrono::milliseconds idle_timeout{60'000};
  /// For the client to take what is sent, and the time that it needs at this rate besides.
  std::chrono::milliseconds write_timeout{30'000};
  std::size_t write_bytes_per_second_min = 64u << 10;
  /// After the last answer of a connection: what still comes is read and dropped this long, so that
  /// the client sees the answer rather than a reset.
  std::chrono::milliseconds linger_timeout{2'000};
  /// How long stop() lets requests finish.
  std::chrono::milliseconds stop_timeout{5'000};

  /// More samples for /metrics. Called on the store's loop thread; must not block.
  std::function<std::vector<kv::Sample>()> more_metrics{};

  /// The body of a transaction, which has room for a whole batch in base64.
  std::size_t txn_body_bytes_max = 12u << 20;
  /// Watches, and requests with `wait`. Their connections do not count against connections_max, and
  /// unsent events have a buffer_bytes_max of their own. One more is answered `overloaded`.
  std::size_t watchers_max = 10'000;
  /// A watch to which nothing happens for so long gets a comment line.
  std::chrono::milliseconds watch_heartbeat{15'000};

  /// Serves the console at /ui/, and sends a browser that asks for / there.
  bool ui = true;

  /// So many threads serve the connections and read the gets; with 0 the store's loop does. The
  /// limits above hold for all of them together. The servers of a store share these threads, which
  /// end with the store.
  std::size_t io_threads = 0;

  /// While this returns true, /readyz and /leaderz fail, though requests are served. Called on any
  /// of the server's threads; must not block.
  std::function<bool()> is_starting{};
};

class Server {
 public:
  /// Listens and serves. `store` outlives the server, and is not moved meanwhile. Errors:
  /// kConfiguration (names the option), kAddressInUse (names the address), kIo, and kShuttingDown
  /// if the store does not run. Unless Options::http names another address, the store tells its
  /// peers and kvctl this one.
  [[nodiscard]] static kv::Result<Server> start(kv::Store& store, ServerOptions options);
  ~Server();  // stop()
  Server(Server&&) noexcept;
  Server& operator=(Server&&) noexcept;

  /// The port it listens on.
  [[nodiscard]] std::uint16_t port() const noexcept;
  /// "address:port" it listens on.
  [[nodiscard]] std::string address() const;
  /// Raises `body_bytes_max` and `txn_body_bytes_max` to those of `wanted`, for a store whose
  /// limits have grown. They never fall, since bodies may be under way: the store refuses what is
  /// too large.
  void raise_body_limits(const ServerOptions& wanted);
  /// Accepts no more, closes idle connections, lets requests under way finish, for at most
  /// ServerOptions::stop_timeout, and returns when no connection is left. On the loop thread, where
  /// it cannot wait, it returns at once and the rest follows. Again is a no-op.
  void stop();

  class Impl;
  explicit Server(std::shared_ptr<Impl> impl) noexcept;  // of start()

 private:
  std::shared_ptr<Impl> impl_;
};

}  // namespace cairn::http
