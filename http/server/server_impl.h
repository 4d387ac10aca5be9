// Starts the HTTP server on its port, and stops it from any thread.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "cairn/http/server.h"
#include "http/handlers/backend.h"
#include "http/server/door.h"
#include "wal/process.h"

namespace cairn::http {

class Server::Impl : public std::enable_shared_from_this<Server::Impl> {
 public:
  /// Listens at once, on the caller's thread; serves on the backend's loop, or on its I/O threads.
  [[nodiscard]] static kv::Result<std::shared_ptr<Impl>> start(std::shared_ptr<Backend> backend,
                                                               ServerOptions options);
  /// Only listens. A server of another protocol starts the port itself, from the backend's loop.
  [[nodiscard]] static kv::Result<std::shared_ptr<Impl>> open(std::shared_ptr<Backend> backend,
                                                              ServerOptions options);
  /// `serving` has `backend` itself, or its like for each I/O thread.
  Impl(const std::shared_ptr<Backend>& backend,
       const std::vector<std::shared_ptr<Backend>>& serving, const ServerOptions& options);
  ~Impl();

  [[nodiscard]] std::uint16_t port() const { return shared_->port->address().port(); }
  [[nodiscard]] std::string address() const { return shared_->port->address().text(); }
  [[nodiscard]] const std::shared_ptr<SharedByDoors>& shared() const { return shared_; }
  [[nodiscard]] const std::vector<std::shared_ptr<Door>>& doors() const { return doors_; }
  void stop();
  void raise_body_limits(const ServerOptions& wanted);
  /// In a forked child: the loop that this lives on is the parent's.
  [[nodiscard]] bool left_behind() const { return made_here_.elsewhere(); }

 private:
  kv::Result<void> listen(const std::string& where);
  /// Runs on the thread of that door.
  void on_accept(std::size_t door, net::Socket socket, net::ServerPort::Admission admission);
  /// Runs on the backend's loop.
  void begin_stop();

  const wal::MadeHere made_here_;
  net::AsioLoop& loop_;
  const std::shared_ptr<net::TlsContext> tls_;
  const std::chrono::milliseconds stop_timeout_;
  const std::shared_ptr<SharedByDoors> shared_;
  const std::vector<std::shared_ptr<Door>> doors_;

  // Shared with the thread that stops the server.
  std::mutex mutex_;
  std::condition_variable changed_;
  bool stop_asked_ = false;
  bool stopped_ = false;
};

}  // namespace cairn::http
