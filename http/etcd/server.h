// Serves etcd's v3 API on a store's loop or its I/O threads: gRPC and the JSON gateway on one port.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "cairn/http/server.h"

namespace cairn::http::etcd {

inline constexpr const char* kNeedsOnePartition =
    "needs a cluster of one partition, because etcd's clients rely on one order of all writes";

class Server {
 public:
  /// Listens at the store's Options::etcd, with the limits of `http`. It accepts connections once
  /// the cluster is marked as serving etcd's clients. If that can never be, the store's
  /// Options::on_failure is told. The store outlives the server.
  [[nodiscard]] static kv::Result<std::unique_ptr<Server>> start(kv::Store& store,
                                                                 ServerOptions http);
  /// Fails if this program was built without the API.
  [[nodiscard]] static kv::Result<void> check_built();

  /// Stops as http::Server::stop() does, and waits for the rest of that time until the claims of
  /// the calls that it ended are withdrawn. Do not run it on a thread of the store.
  virtual ~Server() = default;
  /// Any thread may call the function, which may outlive the server.
  [[nodiscard]] virtual std::function<std::vector<kv::Sample>()> metrics() const = 0;
  /// Does what http::Server::raise_body_limits() does.
  virtual void raise_body_limits(ServerOptions wanted) = 0;
};

}  // namespace cairn::http::etcd
