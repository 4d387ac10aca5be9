#include "http/etcd/server.h"

#include <algorithm>
#include <utility>

#include "http/etcd/connection.h"
#include "http/server/server_impl.h"
#include "http/server/store_backend.h"
#include "kv/host/store_loop.h"

namespace cairn::http::etcd {
namespace {

constexpr std::chrono::milliseconds kMarkRetryAfter{100};
constexpr std::chrono::seconds kMarkWarningEvery{30};
// A response must stay below the 2 GiB that gRPC's clients take.
constexpr std::uint64_t kBudgetMax = 2ull << 30;
// Tracing libraries and proxies add long header fields, and etcd takes them.
constexpr std::size_t kHeadBytesMax = 128u << 10;

void note_leader(Context& context) {
  if (kv::glance_at(context.store).leader != 0)
    context.leaderless_since.reset();
  else if (!context.leaderless_since)
    context.leaderless_since = Clock::now();
}

/// The context owns the host, so the host's callbacks must not own the context.
void accept_connections(const std::shared_ptr<Context>& owner) {
  using Admission = net::ConnectionHost::Admission;
  const std::weak_ptr<Context> weak = owner;
  owner->door->host()->start(
      [weak](net::Socket socket, Admission admission) {
        const auto context = weak.lock();
        if (!context) return;
        if (admission != Admission::kServe) ++context->metrics.refused.connection;
        if (admission == Admission::kDrop) return;
        // Nobody looks at the leader while there is no connection.
        if (context->door->host()->connections() == 0) context->leaderless_since.reset();
        std::make_shared<Connection>(context, kv::loop_of(context->store))
            ->start(std::move(socket), admission == Admission::kRefuse,
                    kv::client_tls_of(context->store));
      },
      [weak] {
        if (const auto context = weak.lock()) note_leader(*context);
      });
}

/// Sets the mark, which turns history on, and then accepts connections. Until then clients wait in
/// the socket's queue, so those that know other nodes use them.
class Opening : public std::enable_shared_from_this<Opening> {
 public:
  explicit Opening(std::shared_ptr<Context> context) : context_(std::move(context)) {}

  /// It reads first, so that a cluster that cannot write is still served.
  void ask(std::optional<bool> mark = std::nullopt) {
    if (is_stopped()) return;
    context_->door->handlers().backend.request(
        kv::HistoryRequest{.serves_etcd = mark},
        [self = shared_from_this()](const kv::Result<kv::Reply>& reply) {
          if (self->is_stopped()) return;
          if (!reply) return self->failed(reply.error());
          std::get<kv::HistoryState>(*reply).serves_etcd ? accept_connections(self->context_)
                                                         : self->ask(true);
        });
  }

 private:
  [[nodiscard]] bool is_stopped() const { return context_->door->host()->is_shutting_down(); }

  void failed(const kv::Error& error) {
    const kv::Options& options = context_->store.options();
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
    kv::loop_of(context_->store).call_after(kMarkRetryAfter, [self = shared_from_this()] {
      self->ask();
    });
  }

  const std::shared_ptr<Context> context_;
  Time warn_at_ = Clock::now() + kMarkWarningEvery;
};

class RunningServer final : public Server {
 public:
  RunningServer(kv::Store& store, const std::shared_ptr<http::Server::Impl>& port)
      : context_(std::make_shared<Context>(Context{store, port->door()})), port_(port) {
    kv::loop_of(store).post([opening = std::make_shared<Opening>(context_)] { opening->ask(); });
  }

  std::function<std::vector<kv::Sample>()> metrics() const override {
    return [context = context_] { return context->metrics.samples(*context->door); };
  }
  void raise_body_limits(ServerOptions wanted) override {
    wanted.body_bytes_max = wanted.txn_body_bytes_max;
    port_.raise_body_limits(wanted);
  }

 private:
  const std::shared_ptr<Context> context_;
  http::Server port_;
};

}  // namespace

kv::Result<void> Server::check_built() {
  return {};
}

kv::Result<std::unique_ptr<Server>> Server::start(kv::Store& store, ServerOptions http) {
  http.listen = store.options().etcd;
  http.body_bytes_max = http.txn_body_bytes_max;
  http.head_bytes_max = std::max(http.head_bytes_max, kHeadBytesMax);
  // A range without a limit is answered in one message, however large it is.
  http.buffer_bytes_max = std::max<std::uint64_t>(
      http.buffer_bytes_max, std::min(store.options().memory_bytes / 2, kBudgetMax));
  auto port = http::Server::Impl::open(make_store_backend(store), std::move(http));
  if (!port) return port.error();
  return std::unique_ptr<Server>(std::make_unique<RunningServer>(store, *port));
}

}  // namespace cairn::http::etcd
