// A port and its connection hosts, under a protocol whose connections do what the test says.
#include "net/stream/connection_host.h"

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "net/stream/server_port.h"
#include "tests/net/on_loop.h"

namespace cairn::net::test {
namespace {

using namespace std::chrono_literals;
using Phase = HostedConnection::Phase;
using Budget = HostedConnection::Budget;
using Admission = ServerPort::Admission;

/// Tells each call of the host behind its own number, which counts from 0.
struct ScriptedConnection final : HostedConnection {
  ScriptedConnection(std::shared_ptr<ConnectionHost> to, Told& events, std::size_t number)
      : HostedConnection(std::move(to)), told(events), name(std::to_string(number)) {}

  [[nodiscard]] bool established() const override { return status.phase != Phase::kHandshake; }
  Status poll(Time) override {
    told.add(name + " poll");
    return status;
  }
  void on_timeout(Phase phase) override {
    leave_host();
    told.add(name + " timeout " + std::to_string(static_cast<int>(phase)));
  }
  void drain() override {
    if (status.phase != Phase::kBusy) leave_host();
    told.add(name + " drain");
  }
  void abort(AbortCause cause) override {
    leave_host();
    told.add(name + (cause == AbortCause::kEvicted        ? " evicted"
                     : cause == AbortCause::kWriteTimeout ? " write timeout"
                                                          : " aborted"));
  }
  using HostedConnection::charge, HostedConnection::leave_host;
  using HostedConnection::set_long_lived, HostedConnection::use_budget;

  Told& told;
  std::string name;
  Status status{Phase::kBusy, ConnectionHost::now()};
};

class ConnectionHosts : public testing::Test {
 protected:
  ~ConnectionHosts() override {
    loop.stop();
    port->stop_accepting();
  }

  void start(ConnectionLimits limits) {
    limits.round_max = 5ms;
    port = std::make_shared<ServerPort>(std::vector{&loop}, limits);
    host = port->host(0);
    port->open("127.0.0.1:0").value();
    port->start([this](std::size_t, Socket, Admission admission) {
      if (admission != Admission::kDrop) add(Phase::kBusy);
      admissions.push_back(admission);
      told.add("accepted");
    });
    loop.start();
  }
  /// On the loop's thread.
  ScriptedConnection& add(Phase phase) {
    all.push_back(std::make_unique<ScriptedConnection>(host, told, all.size()));
    all.back()->status.phase = phase;
    return *all.back();
  }
  Admission dial() {
    clients.push_back(dial_and_leave(port->address()));
    EXPECT_TRUE(told.wait("accepted", clients.size()));
    return on_loop(loop, [this] { return admissions.back(); });
  }

  Told told;
  AsioLoop loop{"host", broken_to(told)};
  std::shared_ptr<ServerPort> port;
  std::shared_ptr<ConnectionHost> host;
  std::vector<std::unique_ptr<ScriptedConnection>> all;
  std::vector<Admission> admissions;
  std::vector<Socket> clients;
};

TEST_F(ConnectionHosts, OverTheLimit_AFewAreRefused_AndMoreAreDropped) {
  start({.connections_max = 2});
  for (const Admission expected : {Admission::kServe, Admission::kServe, Admission::kRefuse,
                                   Admission::kRefuse, Admission::kDrop})
    EXPECT_EQ(dial(), expected);
  on_loop(loop, [this] { all.resize(1); });
  EXPECT_EQ(dial(), Admission::kServe);
}

TEST_F(ConnectionHosts, Full_TheOldestHandshakeGivesWay) {
  start({.connections_max = 3});
  on_loop(loop, [this] {
    for (const Phase phase : {Phase::kIdle, Phase::kHandshake, Phase::kHandshake}) add(phase);
  });
  EXPECT_EQ(dial(), Admission::kServe);
  EXPECT_EQ(told.count("1 evicted"), 1u);
  EXPECT_EQ(told.count("2 evicted"), 0u);
  on_loop(loop, [this] { all[2]->status.phase = Phase::kIdle; });
  EXPECT_EQ(dial(), Admission::kRefuse);
  EXPECT_EQ(on_loop(loop, [this] { return host->connections(); }), 4u);
}

TEST_F(ConnectionHosts, LongLivedConnection_TakesNoPlace_WhileItIsOne) {
  start({.connections_max = 1});
  on_loop(loop, [this] { add(Phase::kBusy).set_long_lived(true); });
  EXPECT_EQ(dial(), Admission::kServe);
  on_loop(loop, [this] {
    all[1]->leave_host();
    all[0]->set_long_lived(false);
  });
  EXPECT_EQ(dial(), Admission::kRefuse);
}

TEST_F(ConnectionHosts, Bytes_AreCountedByBudget_UntilTheConnectionLeaves) {
  start({.bytes_max = 100});
  on_loop(loop, [this] {
    ScriptedConnection &first = add(Phase::kBusy), &second = add(Phase::kBusy);
    first.charge(100);
    EXPECT_FALSE(host->over_budget());
    second.charge(101);
    EXPECT_TRUE(host->over_budget());
    second.use_budget(Budget::kStreams);
    EXPECT_FALSE(host->over_budget());
    EXPECT_TRUE(host->over_budget(Budget::kStreams));
    first.charge(30);
    EXPECT_EQ(host->bytes(), 131u);
    second.leave_host();
    second.charge(500);
    EXPECT_EQ(host->bytes(), 30u);
    all.clear();
    EXPECT_EQ(host->bytes(), 0u);
  });
}

TEST_F(ConnectionHosts, EachPhase_HasItsOwnTimeout) {
  start({.handshake_timeout = 1h,
         .over_limit_timeout = 2h,
         .idle_timeout = 3h,
         .request_head_timeout = 4h,
         .request_body_timeout = 5h,
         .closing_timeout = 6h});
  for (int phase = 0; phase < 6; ++phase) {
    const std::string name = std::to_string(phase), timeout = name + " timeout " + name;
    on_loop(loop, [&] { add(static_cast<Phase>(phase)).status.since -= phase * 1h + 30min; });
    ASSERT_TRUE(told.wait(name + " poll", 2));
    EXPECT_EQ(told.count(timeout), 0u);
    on_loop(loop, [this] { all.back()->status.since -= 30min; });
    EXPECT_TRUE(told.wait(timeout));
  }
}

TEST_F(ConnectionHosts, OpenStreams_MayBeSilentForEver_ButMustTakeWhatIsSent) {
  start({.idle_timeout = 10ms});
  on_loop(loop, [this] { add(Phase::kBusy).status.since -= 1000h; });
  ASSERT_TRUE(told.wait("0 poll", 5));
  on_loop(loop, [this] { all[0]->status.write_deadline = ConnectionHost::now(); });
  EXPECT_TRUE(told.wait("0 write timeout"));
}

TEST_F(ConnectionHosts, WithoutAnIdleTimeout_AnIdleConnectionStays) {
  start({.handshake_timeout = 10ms});
  on_loop(loop, [this] { add(Phase::kIdle).status.since -= 1000h; });
  EXPECT_TRUE(told.wait("0 poll", 5));
}

TEST_F(ConnectionHosts, ManyConnections_AreAllLookedAt) {
  start({.connections_max = 1000, .idle_timeout = 10ms});
  on_loop(loop, [this] {
    for (int i = 0; i < 600; ++i) add(i % 2 == 0 ? Phase::kBusy : Phase::kIdle);
  });
  for (int i = 599; i > 0; i -= 2) ASSERT_TRUE(told.wait(std::to_string(i) + " timeout 2"));
  EXPECT_EQ(on_loop(loop, [this] { return host->connections(); }), 300u);
}

TEST_F(ConnectionHosts, DrainAfter_CanBeWithdrawn_AndLeavesThePortOpen) {
  start({});
  on_loop(loop, [this] {
    add(Phase::kIdle);
    host->drain_after(0ms);
    host->drain_after(std::nullopt);
  });
  ASSERT_TRUE(told.wait("0 poll", 3));
  EXPECT_EQ(told.count("0 drain"), 0u);
  on_loop(loop, [this] { host->drain_after(0ms); });
  ASSERT_TRUE(told.wait("0 drain"));
  EXPECT_EQ(dial(), Admission::kServe);
  ASSERT_TRUE(told.wait("1 poll", 3));
  EXPECT_EQ(told.count("1 drain"), 0u);
}

TEST_F(ConnectionHosts, ShutDown_GivesThePortBack_AndWaitsForWhatIsUnderWay) {
  start({.shutdown_timeout = 1h});
  on_loop(loop, [this] {
    add(Phase::kIdle);
    add(Phase::kBusy);
    port->shut_down([this] { told.add("done"); });
    EXPECT_EQ(host->connections(), 1u);
    EXPECT_EQ(told.count("done"), 0u);
    EXPECT_TRUE(Socket::listen(port->address()));
    all[1]->leave_host();
  });
  EXPECT_EQ(told.count("done"), 1u);
}

TEST_F(ConnectionHosts, ShutDown_AbortsWhatTakesTooLong) {
  start({.shutdown_timeout = 10ms});
  on_loop(loop, [this] {
    add(Phase::kBusy);
    port->shut_down([this] { told.add("done"); });
  });
  EXPECT_TRUE(told.wait("0 aborted"));
  EXPECT_EQ(told.count("done"), 1u);
}

class ThreeHosts : public testing::Test {
 protected:
  ~ThreeHosts() override {
    for (AsioLoop& loop : loops) loop.stop();
    port->stop_accepting();
  }

  void start(ConnectionLimits limits) {
    limits.round_max = 5ms;
    port = std::make_shared<ServerPort>(std::vector{&loops[0], &loops[1], &loops[2]}, limits);
    port->open("127.0.0.1:0").value();
    port->start([this](std::size_t host, Socket, Admission admission) {
      if (admission == Admission::kServe) {
        all.push_back(std::make_unique<ScriptedConnection>(port->host(host), told, all.size()));
        all.back()->status.phase = next_phase;
        homes.push_back(host);
      }
      last = admission;
      told.add("accepted");
    });
    for (AsioLoop& loop : loops) loop.start();
  }
  Admission dial(Phase phase = Phase::kBusy) {
    on_loop(loops[0], [&] { next_phase = phase; });
    clients.push_back(dial_and_leave(port->address()));
    EXPECT_TRUE(told.wait("accepted", clients.size()));
    for (AsioLoop& loop : loops) on_loop(loop, [] {});
    return last;
  }
  template <class Work>
  auto at(std::size_t connection, Work work) {
    return on_loop(loops[homes[connection]], [&] { return work(*all[connection]); });
  }

  Told told;
  std::array<AsioLoop, 3> loops{
      {{"host0", broken_to(told)}, {"host1", broken_to(told)}, {"host2", broken_to(told)}}};
  std::shared_ptr<ServerPort> port;
  std::vector<std::unique_ptr<ScriptedConnection>> all;
  std::vector<std::size_t> homes;
  std::vector<Socket> clients;
  Phase next_phase = Phase::kBusy;
  Admission last = Admission::kDrop;
};

TEST_F(ThreeHosts, TheLimitIsOne_AndTheEmptiestHostGetsTheNextConnection) {
  start({.connections_max = 6});
  for (int i = 0; i < 6; ++i) EXPECT_EQ(dial(), Admission::kServe);
  for (std::size_t host = 0; host < 3; ++host) EXPECT_EQ(port->host(host)->connections(), 2u);
  EXPECT_EQ(dial(), Admission::kRefuse);
  at(4, [](auto& connection) { connection.leave_host(); });
  EXPECT_EQ(dial(), Admission::kServe);
  EXPECT_EQ(homes.back(), homes[4]);
}

TEST_F(ThreeHosts, Full_TheOldestHandshakeOfAnyHostGivesWay) {
  start({.connections_max = 4});
  for (const Phase phase : {Phase::kIdle, Phase::kIdle, Phase::kHandshake, Phase::kHandshake})
    dial(phase);
  EXPECT_EQ(dial(), Admission::kServe);
  EXPECT_EQ(told.count("2 evicted"), 1u);
  EXPECT_EQ(told.count("3 evicted"), 0u);
  EXPECT_EQ(dial(), Admission::kServe);
  EXPECT_EQ(told.count("3 evicted"), 1u);
  EXPECT_EQ(dial(), Admission::kRefuse);
}

TEST_F(ThreeHosts, TheBudgetIsOne) {
  constexpr std::size_t kMiB = 1u << 20;
  start({.bytes_max = 2 * kMiB});
  for (int i = 0; i < 3; ++i) dial();
  const auto is_over = [this] {
    return at(2, [this](auto&) { return port->host(homes[2])->over_budget(); });
  };
  at(0, [](auto& connection) { connection.charge(kMiB); });
  at(1, [](auto& connection) { connection.charge(kMiB); });
  EXPECT_FALSE(is_over());
  at(2, [](auto& connection) { connection.charge(1); });
  EXPECT_TRUE(is_over());
  EXPECT_EQ(port->bytes(), 2 * kMiB + 1);
  at(0, [](auto& connection) { connection.leave_host(); });
  EXPECT_FALSE(is_over());
}

TEST_F(ThreeHosts, ShutDown_WaitsForTheLastHost) {
  start({});
  for (const Phase phase : {Phase::kIdle, Phase::kBusy, Phase::kIdle}) dial(phase);
  port->shut_down([this] { told.add("done"); });
  for (const char* line : {"0 drain", "1 drain", "2 drain"}) ASSERT_TRUE(told.wait(line));
  EXPECT_EQ(told.count("done"), 0u);
  at(1, [](auto& connection) { connection.leave_host(); });
  EXPECT_TRUE(told.wait("done"));
}

}  // namespace
}  // namespace cairn::net::test
