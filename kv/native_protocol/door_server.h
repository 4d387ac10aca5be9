// The server of the native protocol: what its connections have under way at the node. Loop thread
// only, but for listen(), which comes before the loop runs.
#pragma once

#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/options.h"
#include "kv/native_protocol/door_connection.h"
#include "kv/native_protocol/door_metrics.h"
#include "kv/native_protocol/messages.h"
#include "kv/node/service/node.h"
#include "net/loop/asio_loop.h"
#include "net/stream/server_port.h"
#include "net/tls/tls_context.h"

namespace cairn::kv::door {

struct DoorSeams {
  net::AsioLoop* loop = nullptr;
  /// The node as it is now: it may be opened anew.
  std::function<Node&()> node;
  /// An executor's edge: what a call of the node threw.
  std::function<void(std::exception_ptr)> broken;
  /// Null without TLS.
  std::shared_ptr<net::TlsContext> tls{};
  /// Is called for each connection beyond the limit.
  std::function<void()> refused_connection = [] {};
};

class DoorServer {
 public:
  /// `options` outlive it.
  DoorServer(DoorSeams seams, const Options& options);
  /// Closes everything. After the node: no answer may come any more.
  ~DoorServer();
  DoorServer(const DoorServer&) = delete;
  DoorServer& operator=(const DoorServer&) = delete;

  /// The error is kAddressInUse, kConfiguration or kIo.
  [[nodiscard]] Result<void> listen();
  /// Accepts no more; who is connected goes on.
  void stop_accepting() { port_->stop_accepting(); }
  /// Says goodbye to all.
  void finish() { port_->shut_down(); }
  void add_metrics(std::vector<Sample>& samples) const;
  [[nodiscard]] std::weak_ptr<const net::ServerPort> port() const { return port_; }

  // --- for its connections
  [[nodiscard]] const ClientDoorLimits& limits() const { return options_.client_limits; }
  [[nodiscard]] net::AsioLoop& loop() { return *seams_.loop; }
  [[nodiscard]] const std::shared_ptr<net::ConnectionHost>& host() const { return host_; }
  [[nodiscard]] bool trusts_network() const { return options_.insecure; }
  [[nodiscard]] DoorMetrics& metrics() { return metrics_; }
  /// At most one of the host's rounds old.
  [[nodiscard]] const ClusterMap& map() const { return map_; }
  /// Returns the gate's reason why this client may not see the map, if there is one.
  [[nodiscard]] std::optional<Error> hides_map_from(const Caller& who) {
    return seams_.node().refuse_inspection(who);
  }
  /// Like hides_map_from() at a hello, which limits and the audit log see as well.
  [[nodiscard]] std::optional<Error> refuses_hello_of(const Caller& who) {
    return seams_.node().permits(Permission::kInspect, who);
  }
  [[nodiscard]] std::uint64_t node_id() { return seams_.node().id(); }
  void begin(std::shared_ptr<DoorConnection> connection, Request&& request, std::size_t bytes);

 private:
  /// A request that the node has. Its callback carries its place here and no more, which fits a
  /// std::function without an allocation.
  struct Pending {
    std::shared_ptr<DoorConnection> connection;  // null: the place is free
    std::uint64_t id = 0;
    std::size_t bytes = 0;
    std::uint32_t partition = 0;
    std::uint32_t generation = 0;
    CommandKind command = CommandKind::kWrite;  // what was submitted, if it is a command
    TraceParent trace{};
    Revision min_revision = 0;
  };
  struct Ticket {
    DoorServer* server;
    std::uint32_t place, generation;
  };

  void accepted(net::Socket socket, net::ServerPort::Admission admission);
  void refresh_map();
  void begin_on_node(const Ticket& ticket, Request& request);
  void begin_coded(const Ticket& ticket, const Coded& coded, Timeout timeout);
  void submit(const Ticket& ticket, Command&& command, Timeout timeout, bool explain);
  [[nodiscard]] Caller caller_of(const Ticket& ticket) const;
  Ticket enter(Pending pending);
  void answered(const Ticket& ticket, Reply reply);
  void answered_command(const Ticket& ticket, Result<Answer>&& answer, TimingPtr timing);
  template <class T>
  void answered_with(const Ticket& ticket, Result<T> result);
  void failed(const Ticket& ticket, const Error& error);
  [[nodiscard]] Failure failure_of(const Error& error, std::uint32_t partition);

  const DoorSeams seams_;
  const Options& options_;
  const std::shared_ptr<net::ServerPort> port_;
  const std::shared_ptr<net::ConnectionHost> host_ = port_->host(0);
  std::uint64_t last_connection_ = 0;
  std::vector<Pending> pending_;
  std::vector<std::uint32_t> free_;
  ClusterMap map_;
  DoorMetrics metrics_;
};

}  // namespace cairn::kv::door
