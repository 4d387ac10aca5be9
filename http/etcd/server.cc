#include "http/etcd/server.h"

#include <algorithm>
#include <utility>

#include "http/etcd/connection.h"
#include "http/server/server_impl.h"
#include "http/server/store_backend.h"
#include "kv/store/host/store_loop.h"

namespace cairn::http::etcd {
namespace {

constexpr std::chrono::milliseconds kMarkRetryAfter{100};
constexpr std::chrono::seconds kMarkWarningEvery{30};
// A response must stay below the 2 GiB that gRPC's clients take.
constexpr std::uint64_t kBudgetMax = 2ull << 30;
// Tracing libraries and proxies add long header fields, and etcd takes them.
constexpr std::size_t kHeadBytesMax = 128u << 10;

void note_leader(const Context& context) {
  std::atomic<Time>& since = context.shared->leaderless_since;
  if (context.backend().summary().leader != 0)
    since = Time::max();
  else if (since.load() == Time::max())
    since = Clock::now();
}

/// The server on all its threads. It never changes.
struct Contexts {
  Contexts(const kv::Store& store, const http::Server::Impl& server)
      : doors(server.shared()), shared(std::make_shared<SharedState>(server.doors().size())) {
    for (const std::shared_ptr<Door>& door : server.doors())
      by_thread.push_back(std::make_shared<Context>(
          Context{store, door, shared, shared->metrics[by_thread.size()]}));
  }

  const std::shared_ptr<SharedByDoors> doors;
  const std::shared_ptr<SharedState> shared;
  std::vector<std::shared_ptr<Context>> by_thread;
};

/// The contexts own the port, so the port's callbacks must not own them.
void accept_connections(const std::shared_ptr<const Contexts>& owner) {
  using Admission = net::ServerPort::Admission;
  const std::weak_ptr<const Contexts> weak = owner;
  owner->doors->port->start(
      [weak](std::size_t thread, net::Socket socket, Admission admission) {
        const auto all = weak.lock();
        if (!all) return;
        const std::shared_ptr<Context>& context = all->by_thread[thread];
        if (admission != Admission::kServe) {
          ++context->metrics.refused.connection;
          context->backend().note_refusal(kv::RefusedAt::kEtcdConnections,
                                          context->door->options().connections_max);
        }
        if (admission == Admission::kDrop) return;
        // Nobody looks at the leader while there is no connection.
        if (all->doors->port->connections() == 0) all->shared->leaderless_since = Time::max();
        std::make_shared<Connection>(context, context->backend().loop())
            ->start(std::move(socket), admission == Admission::kRefuse, context->backend().tls());
      },
      [weak](std::size_t thread) {
        if (const auto all = weak.lock()) note_leader(*all->by_thread[thread]);
      });
}

/// Sets the mark, which turns history on, and then accepts connections. Until then clients wait in
/// the socket's queue, so those that know other nodes use them. It runs on the store's loop.
class Opening : public std::enable_shared_from_this<Opening> {
 public:
  Opening(kv::Store& store, std::shared_ptr<const Contexts> contexts)
      : store_(store), contexts_(std::move(contexts)) {}

  /// It reads first, so that a cluster that cannot write is still served.
  void ask(std::optional<bool> mark = std::nullopt) {
    if (is_stopped()) return;
    store_.async_request(kv::HistoryRequest{.serves_etcd = mark},
                         [self = shared_from_this()](const kv::Result<kv::Reply>& reply) {
                           if (self->is_stopped()) return;
                           if (!reply) return self->failed(reply.error());
                           std::get<kv::HistoryState>(*reply).serves_etcd
                               ? accept_connections(self->contexts_)
                               : self->ask(true);
                         });
  }

 private:
  [[nodiscard]] bool is_stopped() const { return contexts_->doors->port->is_shutting_down(); }

  void failed(const kv::Error& error) {
    const kv::Options& options = store_.options();
    if (error.code == kv::Errc::kCrossPartition) {
      if (options.on_failure)
        options.on_failure({kv::Errc::kConfiguration, std::string("--etcd ") + kNeedsOnePartition +
                                                          " (" + error.detail + ")"});
      return;
    }
    if (options.log && Clock::now() >= warn_at_) {
      warn_at_ = Clock::now() + kMarkWarningEvery;
      options.log({kv::LogLine::Level::kWarning,
                   "etcd's clients are not served yet: " + error.message(), "etcd_waits",
                   options.node_id});
    }
    kv::loop_of(store_).call_after(kMarkRetryAfter, [self = shared_from_this()] { self->ask(); });
  }

  kv::Store& store_;
  const std::shared_ptr<const Contexts> contexts_;
  Time warn_at_ = Clock::now() + kMarkWarningEvery;
};

class RunningServer final : public Server {
 public:
  RunningServer(kv::Store& store, const std::shared_ptr<http::Server::Impl>& port,
                std::chrono::milliseconds stop_timeout)
      : contexts_(std::make_shared<Contexts>(store, *port)),
        port_(port),
        stop_timeout_(stop_timeout) {
    kv::loop_of(store).post(
        [opening = std::make_shared<Opening>(store, contexts_)] { opening->ask(); });
  }

  /// The end of a waiting call begins its withdrawal, which may take several requests. So the store
  /// must not stop right after the port.
  ~RunningServer() override {
    const Time deadline = Clock::now() + stop_timeout_;
    port_.stop();
    SharedState& shared = *contexts_->shared;
    std::unique_lock lock(shared.withdrawals_mutex);
    shared.withdrawal_ended.wait_until(lock, deadline, [&] { return shared.withdrawals == 0; });
  }

  std::function<std::vector<kv::Sample>()> metrics() const override {
    return [doors = contexts_->doors, shared = contexts_->shared] {
      Metrics sum;
      for (const Metrics& one : shared->metrics) sum += one;
      return sum.samples(*doors, shared->withdrawals);
    };
  }
  void raise_body_limits(ServerOptions wanted) override {
    wanted.body_bytes_max = wanted.txn_body_bytes_max;
    port_.raise_body_limits(wanted);
  }

 private:
  const std::shared_ptr<const Contexts> contexts_;
  http::Server port_;
  const std::chrono::milliseconds stop_timeout_;
};

}  // namespace

kv::Result<void> Server::check_built() {
  return {};
}

kv::Result<std::unique_ptr<Server>> Server::start(kv::Store& store, ServerOptions http) {
  http.listen = store.options().etcd;
  http.body_bytes_max = http.txn_body_bytes_max;
  // Unlike on the HTTP port, a watch needs no connection, and so no file, of its own.
  http.watchers_max = std::max<std::size_t>(store.options().watchers_max, 1);
  http.head_bytes_max = std::max(http.head_bytes_max, kHeadBytesMax);
  // A range without a limit is answered in one message, however large it is.
  http.buffer_bytes_max = std::max<std::uint64_t>(
      http.buffer_bytes_max, std::min(store.options().memory_bytes / 2, kBudgetMax));
  auto port = http::Server::Impl::open(make_store_backend(store), http);
  if (!port) return port.error();
  return std::unique_ptr<Server>(std::make_unique<RunningServer>(store, *port, http.stop_timeout));
}

}  // namespace cairn::http::etcd
