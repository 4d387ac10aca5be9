// State in memory that follows a store, or a cluster through a client.
#include <map>
#include <mutex>
#include <stdexcept>

#include "cairn/kv/client.h"
#include "cairn/kv/test_cluster.h"
#include "tests/kv/store/threads.h"
#include "wal/thread_executor.h"

namespace cairn::kv {
namespace {

class Copy {
 public:
  FollowCallbacks callbacks() {
    return {.reset = [this] { reset(); },
            .apply = [this](const EventBatch& batch) { apply(batch); }};
  }
  std::size_t size() {
    const std::lock_guard lock(mutex);
    return items_.size();
  }
  std::string at(const std::string& key) {
    const std::lock_guard lock(mutex);
    return items_.contains(key) ? items_[key] : "-";
  }

  std::mutex mutex;

 private:
  void reset() {
    const std::lock_guard lock(mutex);
    items_.clear();
  }
  void apply(const EventBatch& batch) {
    const std::lock_guard lock(mutex);
    for (const Event& event : batch.events) {
      if (event.kind == Event::Kind::kPut)
        items_[event.item.key] = event.item.value;
      else
        items_.erase(event.item.key);
    }
    if (!batch.initial) {
      EXPECT_EQ(items_.contains("user/left"), items_.contains("user/right"));
    }
  }

  std::map<std::string, std::string> items_;
};

void put_users(Store& store, int count) {
  WriteBatch batch;
  for (int i = 0; i < count; ++i) batch.put("user/" + std::to_string(i), "old");
  ASSERT_TRUE(eventually(store, [&] { return store.write(batch).has_value(); }));
}

class FollowerTest : public testing::TestWithParam<std::uint32_t> {
 protected:
  static void adjust(Options& o) {
    o.partitions = GetParam();
    o.timeout = seconds{30};
    o.storage = Storage::kMemory;
  }
  Store open(Options o = {}) {
    adjust(o);
    return Store::open(std::move(o)).value();
  }
  void post_to_executor(Options& o) {
    o.callback_executor = [this](std::function<void()> task) { executor.post(std::move(task)); };
  }

  Copy copy;
  wal::ThreadExecutor executor{"callbacks"};
};

TEST_P(FollowerTest, Sync_HasTheWholeLoad_AndEveryWriteOfAnotherNode) {
  auto cluster = TestCluster::start(3, adjust).value();
  put_users(cluster.node(1), 500);
  auto follower =
      cluster.node(2).follow({.prefix = "user/", .bytes_max = 8192}, copy.callbacks()).value();
  follower.sync().value();
  EXPECT_EQ(copy.size(), 500U);
  for (int i = 0; i < 10; ++i) {
    const std::string text = std::to_string(i);
    const auto both = WriteBatch().put("user/left", text).put("user/right", text);
    const Revision written = cluster.node(3).write(both).value().revision;
    EXPECT_GE(follower.sync().value(), written);
    EXPECT_EQ(copy.at("user/right"), text);
  }
  EXPECT_TRUE(follower.status().value().loaded);
  EXPECT_EQ(follower.status().value().loads, 1U);
}

TEST_P(FollowerTest, WaitFor_ReachesTheRevisionOfAnyKey_ButNoneOfTheFuture) {
  Store store = open();
  put_users(store, 9);
  for (const char* prefix : {"user/", "{user}"}) {
    auto follower = store.follow({.prefix = prefix}, copy.callbacks()).value();
    Revision written = 0;
    for (int i = 0; i < 8; ++i) {
      written = store.put("other/" + std::to_string(i), "v").value().revision;
      EXPECT_GE(follower.wait_for(written, seconds{8}).value(), written);
    }
    Promised<Revision> reached;
    follower.async_wait_for(written, {}, reached.callback());
    EXPECT_GE(reached.get().value(), written);
    EXPECT_EQ(follower.wait_for(UINT64_MAX).error().code, Errc::kBadRequest);
    EXPECT_TRUE(follower.sync());
  }
}

TEST_P(FollowerTest, ThatFallsBehindTheEvents_LoadsAgain) {
  Options o{.memory_bytes = 32u << 20, .watch_bytes_max = 0};
  post_to_executor(o);
  Store store = open(o);
  put_users(store, 9);
  auto follower = store.follow({.prefix = "user/"}, copy.callbacks()).value();
  follower.sync().value();
  {
    const std::lock_guard stuck(copy.mutex);
    store.put("user/1", "new").value();
    EXPECT_EQ(follower.sync(milliseconds{100}).error().code, Errc::kTimeout);
    store.remove("user/2").value();
    for (int i = 0; i < 40; ++i) store.put("user/3", std::string(500'000, 'x')).value();
  }
  follower.sync().value();
  EXPECT_EQ(follower.status().value().loads, 2U);
  EXPECT_EQ(copy.at("user/1") + copy.at("user/2"), "new-");
}

TEST_P(FollowerTest, OfAClient_RidesOutARestart) {
  auto cluster = TestCluster::start(1, adjust).value();
  put_users(cluster.node(1), 9);
  auto client = Client::connect(cluster.client_endpoints(), {.timeout = seconds{30}}).value();
  auto follower = client.follow({.prefix = "user/"}, copy.callbacks()).value();
  follower.sync().value();
  cluster.restart(1).value();
  follower.wait_for(client.put("user/1", "new").value().revision).value();
  EXPECT_EQ(copy.at("user/1"), "new");
  EXPECT_TRUE(follower.wait_for(client.put("other", "v").value().revision, seconds{8}));
}

TEST_P(FollowerTest, End_IsToldByStatusAndByBarriers) {
  Store store = open();
  put_users(store, 9);
  EXPECT_EQ(store.follow({}, {}).error().code, Errc::kBadRequest);
  EXPECT_EQ(store.follow({.key = "a", .prefix = "b"}, copy.callbacks()).error().code,
            Errc::kBadRequest);
  const auto throws = [](const EventBatch&) { throw std::runtime_error("no room"); };
  auto thrown = store.follow({}, {.reset = [] {}, .apply = throws}).value();
  EXPECT_EQ(thrown.sync().error().code, Errc::kBadRequest);

  auto follower = store.follow({}, copy.callbacks()).value();
  follower.sync().value();
  follower.cancel();
  store.put("user/1", "new").value();
  EXPECT_EQ(follower.sync().error().code, Errc::kCancelled);
  EXPECT_EQ(copy.at("user/1"), "old");

  follower = store.follow({}, copy.callbacks()).value();
  follower.sync().value();
  store.stop();
  EXPECT_EQ(follower.sync().error().code, Errc::kShuttingDown);
}

INSTANTIATE_TEST_SUITE_P(Partitions, FollowerTest, testing::Values(1U, 4U));

}  // namespace
}  // namespace cairn::kv
