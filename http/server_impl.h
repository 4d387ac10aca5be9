// The listening socket, the one timer, and the stop.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>

#include "cairn/http/server.h"
#include "http/backend.h"
#include "http/door.h"
#include "http/handshakes.h"
#include "net/listener.h"
#include "wal/process.h"

namespace cairn::http {

/// ServerOptions within their ranges; the error's detail names the option.
[[nodiscard]] kv::Result<void> validate(const ServerOptions& options);

class Server::Impl : public std::enable_shared_from_this<Server::Impl> {
 public:
  /// Listens at once, on the caller's thread; serves on the backend's loop.
  [[nodiscard]] static kv::Result<std::shared_ptr<Impl>> start(std::shared_ptr<Backend> backend,
                                                               ServerOptions options);
  Impl(std::shared_ptr<Backend> backend, ServerOptions options);

  [[nodiscard]] std::uint16_t port() const { return listener_.address().port(); }
  [[nodiscard]] std::string address() const { return listener_.address().text(); }
  void stop();
  /// In a forked child: the loop that this lives on is the parent's.
  [[nodiscard]] bool left_behind() const { return made_here_.elsewhere(); }

 private:
  kv::Result<void> listen();
  // On the loop thread.
  void on_accept(net::Socket socket);
  void schedule_tick();
  void on_tick(std::size_t parts);  // looks at one of so many parts of the connections
  void begin_stop();
  void finish_stop();

  const wal::MadeHere made_here_;
  net::AsioLoop& loop_;
  const std::shared_ptr<Door> door_;
  const std::shared_ptr<net::TlsContext> tls_;
  Handshakes handshakes_;
  net::Listener listener_;
  const std::chrono::milliseconds tick_;
  bool tick_scheduled_ = false;
  Clock::time_point stop_deadline_ = Clock::time_point::max();

  // Shared with the thread that stops the server.
  std::mutex mutex_;
  std::condition_variable changed_;
  bool stop_asked_ = false;
  bool stopped_ = false;
};

}  // namespace cairn::http
