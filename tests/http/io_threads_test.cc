// An embedded store whose HTTP server has I/O threads. tests/process has them in a cluster.
#include <gmock/gmock.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "cairn/http/server.h"
#include "tests/http/test_client.h"
#include "tests/kv/store/threads.h"

namespace cairn::http {
namespace {

using testing::HasSubstr;

class IoThreads : public kv::StoreFixture {
 protected:
  void serve(ServerOptions options) {
    options.listen = "127.0.0.1:0";
    server_.emplace(Server::start(store(), std::move(options)).value());
  }
  [[nodiscard]] Client client() const { return Client(server_->port()); }
  [[nodiscard]] std::ptrdiff_t threads() {
    const std::vector<kv::Sample> samples = store().metrics();
    return std::count_if(samples.begin(), samples.end(), [](const kv::Sample& sample) {
      return sample.labels.find("thread=\"io") != std::string::npos;
    });
  }

  /// Returns clients whose watch, or whose pipeline of puts, gets and lists, is under way.
  [[nodiscard]] std::vector<Client> busy_clients() const {
    std::vector<Client> clients;
    for (int i = 0; i < 6; ++i) {
      clients.push_back(client());
      std::string requests = i < 3 ? request("GET", "/v1/watch?key=k") : "";
      for (int round = 0; i >= 3 && round < 200; ++round)
        requests += request("PUT", "/v1/kv/k", "v") + request("GET", "/v1/kv/k") +
                    request("GET", "/v1/kv?prefix=k");
      clients.back().send(requests);
      EXPECT_EQ(clients.back().read(i < 3).status, 200);
    }
    return clients;
  }

  std::atomic<int> served_{0};
  std::optional<Server> server_;
};

TEST_F(IoThreads, StartOnlyWhenAsked_AndTheServersOfAStoreShareThem) {
  open();
  serve({});
  EXPECT_EQ(threads(), 0);
  serve({.io_threads = 3});
  const auto second = Server::start(store(), {.listen = "127.0.0.1:0", .io_threads = 2}).value();
  EXPECT_EQ(threads(), 3);
  EXPECT_EQ(Client(second.port()).ask(request("PUT", "/v1/kv/k", "v")).status, 200);
  EXPECT_EQ(client().ask(request("GET", "/v1/kv/k?raw")).body, "v");
  EXPECT_EQ(Server::start(store(), {.io_threads = 65}).error().code, kv::Errc::kConfiguration);
}

TEST_F(IoThreads, WhileTheLoopIsHeld_GetsAreRead_AndWritesWaitWithinABound) {
  kv::Options small = options();
  small.memory_bytes = 32u << 20;
  open(small);
  put("k", "v");
  serve({.io_threads = 1});
  Client reader = client();
  ASSERT_TRUE(kv::eventually(store(), [&] {
    return reader.ask(request("GET", "/v1/kv/k")).status == 200 &&
           kv::metric_of(store(), "cairn_direct_reads_total") > 0;
  }));
  std::optional<kv::BlockedCallback> held(std::in_place, store());
  EXPECT_EQ(reader.ask(request("GET", "/v1/kv/k?raw")).body, "v");

  // A quarter of the memory takes eight of them.
  std::vector<Client> writers;
  for (int i = 0; i < 9; ++i) {
    writers.push_back(client());
    writers.back().send(request("PUT", "/v1/kv/big", std::string(1u << 20, 'v')));
  }
  auto refused = writers.end();
  for (int look = 0; look < 3000 && refused == writers.end(); ++look)
    refused = std::find_if(writers.begin(), writers.end(),
                           [](const Client& writer) { return writer.readable_within(2); });
  ASSERT_NE(refused, writers.end());
  const Answer refusal = refused->read();
  EXPECT_EQ(refusal.status, 429);
  EXPECT_THAT(refusal.body, HasSubstr(R"("committed":"no")"));
  held.reset();
  for (auto writer = writers.begin(); writer != writers.end(); ++writer)
    EXPECT_TRUE(writer == refused || writer->read().status == 200);
}

TEST_F(IoThreads, WhileTheLoopIsHeld_TheNodeDoesNotSeemAlive) {
  open();
  serve({.io_threads = 1});
  Client probe = client();
  ASSERT_EQ(probe.ask(request("GET", "/livez")).status, 200);
  {
    const kv::BlockedCallback held(store());
    probe.send(request("GET", "/livez"));
    EXPECT_FALSE(probe.readable_within(50));
  }
  EXPECT_EQ(probe.read().status, 200);
}

TEST_F(IoThreads, RequestsThatHavePiledUp_TakeTurnsWithTheLoopsOtherWork) {
  constexpr int kGets = 1000;
  // Only the loop serves a get that is traced.
  kv::Options traced = options();
  traced.tracing = {[this](const auto&) { ++served_; }, 1.0};
  open(traced);
  serve({.pipeline_max = 1024, .io_threads = 1});
  Client many = client(), later = client();
  for (Client* one : {&many, &later}) ASSERT_EQ(one->ask(request("GET", "/livez")).status, 200);
  std::promise<int> seen;
  {
    const kv::BlockedCallback held(store());
    served_ = 0;
    std::string requests;
    for (int i = 0; i < kGets; ++i) requests += request("GET", "/v1/kv/k?consistency=eventual");
    many.send(requests);
    // The thread answers these itself, each in a later turn.
    for (int i = 0; i < 50; ++i) ASSERT_EQ(later.ask(request("GET", "/nothing")).status, 404);
    store().async_get("k", {.consistency = kv::Consistency::kEventual},
                      [&](const auto&) { seen.set_value(served_); });
  }
  EXPECT_LT(seen.get_future().get(), kGets / 2);
  for (int i = 0; i < kGets; ++i) ASSERT_EQ(many.read().status, 404);
}

TEST_F(IoThreads, MoreMetrics_IsOneFunction_OnTheStoresLoop) {
  std::promise<std::thread::id> told;
  open().async_sleep({}, [&told](auto) { told.set_value(std::this_thread::get_id()); });
  serve({.more_metrics =
             [loop = told.get_future().get(), calls = 0.0]() mutable {
               EXPECT_EQ(std::this_thread::get_id(), loop);
               return std::vector<kv::Sample>{{.name = "calls", .value = ++calls}};
             },
         .io_threads = 3});
  for (const char* line : {"\ncalls 1\n", "\ncalls 2\n", "\ncalls 3\n"})
    EXPECT_THAT(client().ask(request("GET", "/metrics")).body, HasSubstr(line));
}

TEST_F(IoThreads, Stop_EndsTheWatchesOfAllThreads) {
  open();
  serve({.io_threads = 3});
  std::vector<Client> watchers;
  for (int i = 0; i < 3; ++i) {
    watchers.push_back(client());
    watchers.back().send(request("GET", "/v1/watch?key=k"));
    ASSERT_EQ(watchers.back().read(true).status, 200);
  }
  server_->stop();
  for (Client& watcher : watchers) {
    while (!watcher.read_chunk().empty()) {
    }
    EXPECT_TRUE(watcher.ended());
  }
  put("k", "v");
}

TEST_F(IoThreads, ClientsAndServersThatGoMidway_LeaveTheThreadsToTheNextServer) {
  open();
  for (int round = 0; round < 5; ++round) {
    serve({.linger_timeout = std::chrono::milliseconds{10}, .io_threads = 3});
    const std::vector<Client> staying = busy_clients();
    (void)busy_clients();
    server_.reset();
  }
  serve({.io_threads = 3});
  EXPECT_EQ(client().ask(request("GET", "/v1/kv/k?raw")).body, "v");
}

TEST_F(IoThreads, AStoreThatStopsBeforeItsServer_EndsThemAndKeepsWhatWasAnswered) {
  open();
  serve({.stop_timeout = std::chrono::milliseconds{10}, .io_threads = 3});
  const std::vector<Client> clients = busy_clients();
  store().stop();
  server_.reset();
  open();
  EXPECT_EQ(get("k"), "v");
}

}  // namespace
}  // namespace cairn::http
