#include "tools/bench/drivers/grpc_loop.h"

#include <algorithm>
#include <utility>

#include "tools/bench/drivers/grpc_requests.h"

namespace cairn::tools::bench {
namespace {

/// What all loops of a run share.
struct GrpcRun {
  GrpcRequests requests;
  std::vector<Endpoint> endpoints;
  Clock::duration timeout;
};

class GrpcLoop final : public LoadLoop {
 public:
  GrpcLoop(std::shared_ptr<GrpcRun> run, std::size_t first, const std::vector<std::size_t>& depths)
      : run_(std::move(run)), is_first_(first == 0), clients_(depths.size()) {
    for (std::size_t i = 0; i < depths.size(); ++i) {
      clients_[i].endpoint = (first + i) % run_->endpoints.size();
      clients_[i].depth = depths[i];
      under_way_max_ += depths[i];
    }
  }

  std::string open() override {
    const auto deadline = Clock::now() + kConnectTime;
    const std::size_t refusals_max = clients_.size() * run_->endpoints.size();
    while (ready() < clients_.size() && Clock::now() < deadline &&
           (ready() > 0 || refusals_ < refusals_max))
      turn(deadline);
    if (ready() == 0) return last_error_.empty() ? "no connection in time" : last_error_;
    return is_first_ ? learn_revisions() : "";
  }

  std::string run(Lane& lane) override {
    lane_ = &lane;
    most_ready_ = ready();
    auto last_ready = Clock::now();
    for (Client& client : clients_) serve(client, last_ready);
    std::string lost;
    for (auto now = last_ready; (!lane.spent(now) || under_way_ > 0) && lost.empty();) {
      if (lane.open_loop()) start_due(now);
      turn(lane.wake_at(now));
      now = Clock::now();
      if (under_way_ > 0 || ready() > 0) last_ready = now;
      if (now > last_ready + run_->timeout) lost = last_error_;
    }
    lane_ = nullptr;
    return lost;
  }

  std::size_t connections() const override { return most_ready_; }
  DeadEndpoints failures() const override { return failures_; }
  void remove_connected(DeadEndpoints& endpoints) const override {
    for (const Client& client : clients_)
      if (client.is_ready()) endpoints.erase(run_->endpoints[client.endpoint].url());
  }

 private:
  static constexpr std::chrono::milliseconds kSweepEvery{50};
  static constexpr std::chrono::seconds kConnectTime{5};

  struct Pending {
    GrpcOperation work;
    std::shared_ptr<grpc::Call> call;
    Clock::time_point deadline;
  };
  struct Client {
    std::unique_ptr<grpc::Connection> connection;
    std::size_t endpoint = 0, depth = 1;
    Clock::time_point connect_until{};
    std::vector<Pending> pending;

    [[nodiscard]] bool is_ready() const { return connection && connection->is_ready(); }
  };

  [[nodiscard]] std::size_t ready() const {
    return static_cast<std::size_t>(std::ranges::count_if(clients_, &Client::is_ready));
  }

  Pending start(grpc::Connection& connection, GrpcOperation work, Clock::time_point now) {
    std::string frame;
    const grpc::wire::Method method = run_->requests.append(frame, work);
    return {std::move(work), connection.start(method, std::move(frame), {}), now + run_->timeout};
  }

  std::string learn_revisions() {
    const std::size_t endpoint = std::ranges::find_if(clients_, &Client::is_ready)->endpoint;
    grpc::Connection connection(sockets_, run_->endpoints[endpoint], nullptr);
    for (auto list = run_->requests.first_list(); list;) {
      Pending page = start(connection, std::move(*list), Clock::now());
      while (!page.call->status() && Clock::now() < page.deadline) connection.wait(page.deadline);
      if (!page.call->status()) connection.fail("no answer in time");
      const auto outcome = run_->requests.judge(page.work, *page.call);
      if (outcome && outcome->code.empty()) break;
      if (outcome)
        return "listing the keys failed: " + outcome->code + " (" + outcome->detail + ")";
      list = std::move(page.work);
    }
    return "";
  }

  void turn(Clock::time_point until) {
    if (const auto now = Clock::now(); now >= next_sweep_) sweep(now);
    sockets_.run_one(std::min(until, next_sweep_));
  }

  /// Takes the client's answers, begins what follows them, and sends it.
  void serve(Client& client, Clock::time_point now) {
    if (!client.connection) return;
    collect(client, now);
    while (lane_ != nullptr && !lane_->open_loop() && begin_next(client, now)) continue;
    client.connection->send();
    if (!client.connection->failure().empty()) drop(client, now);
  }

  bool begin_next(Client& client, Clock::time_point now) {
    if (!client.is_ready() || client.pending.size() >= client.depth) return false;
    auto operation = lane_->take(now);
    if (!operation) return false;
    client.pending.push_back(start(*client.connection, {std::move(*operation)}, now));
    ++under_way_;
    return true;
  }

  void collect(Client& client, Clock::time_point now) {
    for (std::size_t i = 0; i < client.pending.size();) {
      Pending& pending = client.pending[i];
      if (!pending.call->status()) {
        ++i;
      } else if (auto next = follow_up(pending, now)) {
        pending = start(*client.connection, std::move(*next), now);
      } else {
        std::swap(pending, client.pending.back());
        client.pending.pop_back();
        --under_way_;
      }
    }
  }

  /// Returns the next page or step of the operation, if it has one.
  std::optional<GrpcOperation> follow_up(Pending& ended, Clock::time_point now) {
    const std::optional<Outcome> outcome = run_->requests.judge(ended.work, *ended.call);
    if (!outcome) return std::move(ended.work);
    auto step = lane_->ended(ended.work.operation, *outcome, now);
    if (!step) return std::nullopt;
    return GrpcOperation{std::move(*step)};
  }

  void drop(Client& client, Clock::time_point now) {
    collect(client, now);
    const std::string url = run_->endpoints[client.endpoint].url();
    failures_[url] = client.connection->failure();
    last_error_ = url + ": " + failures_[url];
    ++refusals_;
    client.connection.reset();
    client.endpoint = (client.endpoint + 1) % run_->endpoints.size();
  }

  /// Connects what is not connected, and ends the connections that are late.
  void sweep(Clock::time_point now) {
    next_sweep_ = now + kSweepEvery;
    most_ready_ = std::max(most_ready_, ready());
    for (Client& client : clients_) {
      if (!client.connection) {
        client.connection =
            std::make_unique<grpc::Connection>(sockets_, run_->endpoints[client.endpoint],
                                               [this, &client] { serve(client, Clock::now()); });
        client.connect_until = now + kConnectTime;
      }
      const auto is_late = [now](const Pending& pending) { return now > pending.deadline; };
      if (!client.is_ready() && now > client.connect_until)
        client.connection->fail("no connection in time");
      if (std::ranges::any_of(client.pending, is_late))
        client.connection->fail("no answer in time");
      if (!client.connection->failure().empty()) drop(client, now);
      // No answer wakes a client of --fill that has paused.
      if (lane_ != nullptr && client.is_ready()) serve(client, now);
    }
  }

  /// Open loop: gives what is due to the clients in turn.
  void start_due(Clock::time_point now) {
    std::size_t busy = 0;
    while (under_way_ < under_way_max_ && lane_->next_due() <= now && busy < clients_.size()) {
      Client& client = clients_[cursor_++ % clients_.size()];
      busy = begin_next(client, now) ? 0 : busy + 1;
      if (busy == 0) serve(client, now);
    }
  }

  const std::shared_ptr<GrpcRun> run_;
  const bool is_first_;
  SocketLoop sockets_;
  std::vector<Client> clients_;
  Lane* lane_ = nullptr;
  std::size_t under_way_ = 0, under_way_max_ = 0, refusals_ = 0, cursor_ = 0, most_ready_ = 0;
  Clock::time_point next_sweep_{};
  std::string last_error_;
  DeadEndpoints failures_;
};

}  // namespace

LoopMaker grpc_loops(const Work& work, bool stamps, std::vector<Endpoint> endpoints,
                     Clock::duration timeout) {
  const auto run =
      std::make_shared<GrpcRun>(GrpcRun{GrpcRequests(work, stamps), std::move(endpoints), timeout});
  return [run](std::size_t first, const std::vector<std::size_t>& depths) {
    return std::make_unique<GrpcLoop>(run, first, depths);
  };
}

}  // namespace cairn::tools::bench
