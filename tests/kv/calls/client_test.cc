// Every call of a Client ends exactly once and leaves nothing behind, in each trouble of real
// nodes.
#include "cairn/kv/client.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "cairn/kv/test_cluster.h"
#include "kv/store/host/store_impl.h"
#include "tests/kv/calls/every_call.h"
#include "tests/kv/key_value/support.h"
#include "wal/memory_file_system.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

TestCluster in_memory(std::size_t nodes) {
  return TestCluster::start(nodes, [](Options& o) { o.storage = Storage::kMemory; }).value();
}

class EveryCallOfAClient : public testing::Test {
 protected:
  ~EveryCallOfAClient() override {
    hang_disk(false);
    if (client) client->stop();
  }

  void start_cluster(std::size_t nodes, std::chrono::milliseconds timeout = EveryCall::kTimeout) {
    cluster = in_memory(nodes);
    connect(cluster->client_endpoints().front(), timeout);
  }
  void start_node_on_disk() {
    Options options{.data_dir = "/store", .segment_bytes = 64u << 10};
    options.client = in_memory(1).client_endpoints().front();  // That port is free again.
    node = StoreAccess::open(options, disk, [this] { disk_hangs.wait(true); }).value();
    connect(options.client, EveryCall::kTimeout);
  }
  void connect(const std::string& endpoint, std::chrono::milliseconds timeout) {
    client = Client::connect({endpoint}, {.timeout = timeout}).value();
    ASSERT_TRUE(takes_transactions(*client));
    calls.emplace(*client, 1);
  }
  void hang_disk(bool hangs) {
    disk_hangs = hangs;
    disk_hangs.notify_all();
  }

  /// Asio wants a cancellation on the thread of its handler.
  void on_client_thread(void (EveryCall::*step)()) {
    client->async_sleep({}, [this, step](const Result<void>&) { std::invoke(step, *calls); });
    ASSERT_TRUE(client->sleep(1ms));
  }
  void expect_ends(const std::set<std::string>& except = {}) {
    for (const auto& [name, call] : calls->records)
      ASSERT_TRUE(except.contains(name) ||
                  eventually(*client, [&ends = call.ends] { return ends > 0; }))
          << name;
  }
  /// The trouble must be over.
  void expect_nothing_left() {
    ASSERT_NO_FATAL_FAILURE(expect_ends());
    calls->let_go();
    ASSERT_TRUE(takes_transactions(*client));
    EXPECT_TRUE(eventually(*client, [this] { return client->stats().under_way == 0; }));
    for (const auto& [name, call] : calls->records) {
      EXPECT_EQ(call.ends, 1) << name;
      EXPECT_EQ(call.late_callbacks, 0) << name;
      if (call.error && call.error->committed == Committed::kNo) expect_no_effect(name);
    }
  }
  void expect_no_effect(const std::string& name) {
    EXPECT_EQ(value_at(*client, name), name.starts_with("remove") ? "v" : "-") << name;
  }

  const std::shared_ptr<wal::MemoryFileSystem> disk = std::make_shared<wal::MemoryFileSystem>();
  std::atomic<bool> disk_hangs{false};
  std::optional<Store> node;
  std::optional<TestCluster> cluster;
  std::optional<Client> client;
  std::optional<EveryCall> calls;
};

TEST_F(EveryCallOfAClient, EndsWithoutAMajority) {
  start_cluster(2);
  cluster->stop(2);
  on_client_thread(&EveryCall::begin);
  expect_ends();
  EXPECT_TRUE(calls->records["put"].error);
  ASSERT_TRUE(cluster->restart(2));
  expect_nothing_left();
}

TEST_F(EveryCallOfAClient, EndsOnAHungDisk) {
  start_node_on_disk();
  hang_disk(true);
  on_client_thread(&EveryCall::begin);
  expect_ends();
  EXPECT_TRUE(calls->records["compact"].error);
  hang_disk(false);
  expect_nothing_left();
}

TEST_F(EveryCallOfAClient, EndsOnAFullDisk) {
  start_node_on_disk();
  disk->set_capacity(disk->used_bytes());
  ASSERT_TRUE(eventually(*client, [this] {
    return !node->put("fills the log", std::string(30'000, 'v'), {.timeout = 1s});
  }));
  on_client_thread(&EveryCall::begin);
  expect_ends();
  disk->set_capacity(0);
  expect_nothing_left();
}

TEST_F(EveryCallOfAClient, EndsAtACancellation_AndGivesLateGrantsBack) {
  start_node_on_disk();
  hang_disk(true);
  on_client_thread(&EveryCall::begin);
  on_client_thread(&EveryCall::cancel);
  expect_ends(kUncancellable);
  for (const char* name : {"put", "txn", "update", "hold_lease", "lock"})
    EXPECT_EQ(calls->records[name].error.value_or(Error()), Errc::kCancelled) << name;
  hang_disk(false);
  expect_nothing_left();
  EXPECT_TRUE(eventually(*client, [this] {
    return client->list_leases().value().leases.size() == 1 &&
           client->list_locks().value().locks.empty();
  }));
}

TEST_F(EveryCallOfAClient, IsNotSentAgainAfterACancellation) {
  start_cluster(1, 10min);
  cluster->stop(1);
  ASSERT_TRUE(eventually(*client, [this] { return client->stats().connections == 0; }));
  on_client_thread(&EveryCall::begin);
  on_client_thread(&EveryCall::cancel);
  expect_ends(kUncancellable);
  calls->let_go();
  // The release and the revocation go on, and nine calls of which only the callback is cancelled.
  EXPECT_TRUE(eventually(*client, [this] { return client->stats().under_way <= 11; }));
  ASSERT_TRUE(cluster->restart(1));
  expect_nothing_left();
  for (const auto& [name, call] : calls->records) expect_no_effect(name);
}

}  // namespace
}  // namespace cairn::kv
