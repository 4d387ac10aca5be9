// What the connections of a server share: a Door for those of each thread, and one SharedByDoors.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "cairn/http/server.h"
#include "http/handlers/backend.h"
#include "http/handlers/handlers.h"
#include "http/server/http_metrics.h"
#include "http/server/waits.h"
#include "http/wire/host_policy.h"
#include "net/stream/server_port.h"

namespace cairn::http {

using Clock = std::chrono::steady_clock;

/// Returns the most bytes that a connection keeps unparsed.
[[nodiscard]] std::size_t unread_max(const ServerOptions& options);
/// Returns how long a client may need to take so many bytes.
[[nodiscard]] std::chrono::milliseconds time_to_send(std::size_t bytes,
                                                     const ServerOptions& options);

/// Any thread may use it.
struct SharedByDoors {
  /// The server has a door for each of the backends.
  SharedByDoors(const std::vector<std::shared_ptr<Backend>>& backends,
                const ServerOptions& options);

  [[nodiscard]] std::vector<kv::Sample> samples() const;

  const std::shared_ptr<net::ServerPort> port;
  WaitCounts waits;
  std::vector<HttpMetrics> metrics;  // by door
};

/// Only the thread of its backend uses it.
class Door {
 public:
  Door(std::shared_ptr<SharedByDoors> shared, std::size_t index, std::shared_ptr<Backend> backend,
       ServerOptions options);

  [[nodiscard]] const ServerOptions& options() const { return options_; }
  void raise_body_limits(const ServerOptions& wanted) {
    for (const auto limit : {&ServerOptions::body_bytes_max, &ServerOptions::txn_body_bytes_max})
      if (wanted.*limit > options_.*limit) options_.*limit = wanted.*limit;
  }
  [[nodiscard]] const HostPolicy& policy() const { return policy_; }
  [[nodiscard]] HttpMetrics& metrics() { return metrics_; }
  [[nodiscard]] HandlerContext& handlers() { return handlers_; }

  [[nodiscard]] const std::shared_ptr<net::ConnectionHost>& host() const { return host_; }
  /// Counts the requests that may last long, over all connections (see Waits).
  [[nodiscard]] WaitCounts& waits() { return shared_->waits; }

  /// For the Date field; made anew when the second changes.
  [[nodiscard]] const std::string& date();

 private:
  const std::shared_ptr<SharedByDoors> shared_;
  const std::shared_ptr<Backend> backend_;
  ServerOptions options_;
  const HostPolicy policy_;
  const std::shared_ptr<net::ConnectionHost> host_;
  HttpMetrics& metrics_;
  HandlerContext handlers_;
  std::int64_t date_second_ = -1;
  std::string date_;
};

}  // namespace cairn::http
