// What an embedding program does to a store: it moves, runs out of things, and outpaces the loop.
#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <cmath>
#include <fstream>
#include <mutex>
#include <random>
#include <sstream>
#include <thread>

#include "cairn/kv/client.h"
#include "cairn/kv/test_cluster.h"
#include "tests/kv/store/threads.h"

namespace cairn::kv {
namespace {

using SurprisesTest = StoreFixture;

/// While it lives no thread can be started, because none would get its stack.
class NoMoreThreads {
 public:
  NoMoreThreads() {
    ::pthread_getattr_default_np(&before_);
    pthread_attr_t huge;
    ::pthread_attr_init(&huge);
    ::pthread_attr_setstacksize(&huge, std::size_t{1} << 60);
    ::pthread_setattr_default_np(&huge);
    ::pthread_attr_destroy(&huge);
  }
  ~NoMoreThreads() {
    ::pthread_setattr_default_np(&before_);
    ::pthread_attr_destroy(&before_);
  }

 private:
  pthread_attr_t before_{};
};

/// Sums accounts that hold 100 at every moment. After the first page money moves from the first
/// account to the last, and `meanwhile` runs.
Result<int> sum_of_walk(KeyValue& kv, bool allow_changes, const std::function<void()>& meanwhile) {
  WriteBatch accounts;
  for (int i = 0; i < 10; ++i) accounts.put("a/" + std::to_string(i), "10");
  kv.write(accounts).value();
  int sum = 0;
  const auto add = [&](const Item& item) {
    sum += std::stoi(item.value);
    if (item.key != "a/1") return true;
    kv.write(WriteBatch().put("a/0", "0").put("a/9", "20")).value();
    meanwhile();
    return true;
  };
  const auto walked =
      kv.for_each({.prefix = "a/", .limit = 2, .allow_changes = allow_changes}, add);
  return walked ? Result<int>(sum) : walked.error();
}

TEST(Walk, WhoseNodeRestarts_FailsUnlessChangesAreAllowed) {
  auto cluster = TestCluster::start(1, [](Options& o) { o.partitions = 3; }).value();
  auto client = Client::connect(cluster.client_endpoints(), {.timeout = seconds{30}}).value();
  ASSERT_TRUE(eventually(cluster.node(1), [&] {
    return client.write(WriteBatch().put("a", "").put("b", "").put("c", "").put("d", ""))
        .has_value();
  }));
  const auto restart = [&] { cluster.restart(1).value(); };
  EXPECT_EQ(sum_of_walk(client, false, [] {}).value(), 100);
  const Result<int> torn = sum_of_walk(client, false, restart);
  ASSERT_FALSE(torn) << *torn;
  EXPECT_EQ(torn.error().code, Errc::kCompacted);
  EXPECT_EQ(sum_of_walk(client, true, restart).value(), 110);
}

TEST(Walk, PagedByHand_FailsAfterARestartUnlessChangesAreAllowed) {
  auto cluster = TestCluster::start(1).value();
  auto client = Client::connect(cluster.client_endpoints(), {.timeout = seconds{30}}).value();
  client.write(WriteBatch().put("a", "50").put("b", "50")).value();
  ScanOptions later{.limit = 1, .cursor = client.scan({.limit = 1}).value().next.value()};
  cluster.restart(1).value();
  client.write(WriteBatch().put("a", "60").put("b", "40")).value();
  for (KeyValue* kv : std::initializer_list<KeyValue*>{&client, &cluster.node(1)}) {
    later.allow_changes = false;
    const Result<ScanResult> torn = kv->scan(later);
    ASSERT_FALSE(torn);
    EXPECT_EQ(torn.error().code, Errc::kCompacted);
    EXPECT_FALSE(kv->for_each_page(later, [](const ScanResult&) { return true; }));
    later.allow_changes = true;
    EXPECT_EQ(kv->scan(later).value().items.at(0).value, "40");
  }
}

TEST_F(SurprisesTest, RelativeDirectory_StaysWhereItWasOpened) {
  const std::filesystem::path before = std::filesystem::current_path();
  std::filesystem::create_directories(directory("other"));
  std::filesystem::current_path(directory(""));
  open({.data_dir = "demo", .segment_bytes = 1u << 20});
  std::filesystem::current_path(directory("other"));
  for (int i = 0; i < 30; ++i) put(std::to_string(i), std::string(100'000, 'x'));
  close();
  std::filesystem::current_path(before);
  EXPECT_TRUE(std::filesystem::is_empty(directory("other")));
  open(options("demo"));
  EXPECT_EQ(get("29").size(), 100'000U);
}

TEST_F(SurprisesTest, Cursor_WhileTheCallbackWaitsForItsCaller_IsBeforeThatBatch) {
  Options o = options();
  o.callback_executor = [](std::function<void()> task) { std::thread(std::move(task)).detach(); };
  open(o);
  std::mutex index;
  std::promise<void> entered;
  Promised<std::string> inside;
  Watch watch;
  const auto apply = [&](const Result<EventBatch>&) {
    entered.set_value();
    const std::lock_guard lock(index);
    inside.callback()(watch.cursor());
  };
  watch = store().watch({}, apply).value();
  std::unique_lock checkpoint(index);
  put("k", "v");
  entered.get_future().wait();
  const std::string saved = watch.cursor();
  checkpoint.unlock();
  const auto events_behind = [this](const std::string& cursor) {
    return store().ask(EventsRequest{.watch = {.cursor = cursor}}).value().events.size();
  };
  EXPECT_EQ(events_behind(saved), 1U);
  EXPECT_EQ(events_behind(inside.get().value()), 0U);
}

TEST_F(SurprisesTest, NoThreadLeft_IsAnErrorOfOpenAndNoneOfTheClose) {
  open();
  put("k", "v");
  {
    const NoMoreThreads limit;
    EXPECT_EQ(Store::open(options("second")).error().code, Errc::kIo);
    EXPECT_EQ(Client::connect({"127.0.0.1:1"}).error().code, Errc::kIo);
    close();
  }
  {
    std::optional<NoMoreThreads> limit;  // for the loop, whose thread is the last to start
    Options late = options();
    late.log = [&limit](const LogLine& line) {
      if (line.text.find("started: ") != std::string::npos) limit.emplace();
    };
    EXPECT_NE(Store::open(late).error().detail.find("no thread"), std::string::npos);
  }
  open();
  EXPECT_EQ(get("k"), "v");
}

TEST_F(SurprisesTest, NoDescriptorLeft_IsNotCalledAFullDisk) {
  rlimit before{};
  ::getrlimit(RLIMIT_NOFILE, &before);
  const int first_free = ::dup(0);
  ::close(first_free);
  for (int spare = 0; spare < 10; ++spare) {
    const rlimit few{static_cast<rlim_t>(first_free + spare), before.rlim_max};
    ::setrlimit(RLIMIT_NOFILE, &few);
    const Result<Store> opened = Store::open(options(std::to_string(spare)));
    ::setrlimit(RLIMIT_NOFILE, &before);
    if (opened) continue;
    EXPECT_EQ(opened.error().code, Errc::kIo) << opened.error().message();
    EXPECT_NE(opened.error().detail.find("oo many open files"), std::string::npos)
        << opened.error().message();
  }
}

TEST_F(SurprisesTest, Open_WhileThisProcessStillCloses_WaitsForThat) {
  open();
  put("k", "v");
  std::promise<void> stopped, release;
  store().async_sleep({}, [&, released = release.get_future().share()](Result<void>) {
    store().stop();
    stopped.set_value();
    released.wait();
  });
  stopped.get_future().wait();
  auto again = std::async(std::launch::async, [this] { return Store::open(options()); });
  EXPECT_EQ(again.wait_for(milliseconds{200}), std::future_status::timeout);
  release.set_value();
  EXPECT_EQ(value(again.get().value().get("k")), "v");
}

TEST_F(SurprisesTest, AsyncPuts_FasterThanTheLoop_AreRefusedOnItsThread) {
  Options o = options();
  o.memory_bytes = 32u << 20;
  open(o);
  std::atomic<int> answered{0}, refused{0};
  const auto count = [&, caller = std::this_thread::get_id()](const Result<PutResult>& result) {
    EXPECT_NE(std::this_thread::get_id(), caller);
    if (!result && result.error().code == Errc::kOverloaded) ++refused;
    ++answered;
  };
  {
    const BlockedCallback held(store());
    for (int i = 0; i < 100; ++i) store().async_put("k", std::string(1u << 20, 'x'), {}, count);
  }
  ASSERT_TRUE(eventually(store(), [&] { return answered == 100; }));
  EXPECT_EQ(metric_of(store(), "cairn_calls_refused_total"), 92);
  EXPECT_GE(refused, 92);
  Promised<PutResult> later;
  store().async_put("k", "v", {}, later.callback());
  EXPECT_TRUE(later.get());
}

TEST_F(SurprisesTest, DirectoryOfAMember_WithoutPeer_IsRefusedAtOnce) {
  const auto keep = [this](Options& o) { o.data_dir = directory(std::to_string(o.node_id)); };
  ASSERT_TRUE(TestCluster::start(2, keep));
  const Error refused = Store::open(options("1")).error();
  EXPECT_EQ(refused.code, Errc::kConfiguration) << refused.message();
  EXPECT_TRUE(refused.detail.starts_with("peer: ")) << refused.message();
}

TEST_F(SurprisesTest, DirectoryOfLevelDb_IsRefusedAndLeftAlone) {
  std::filesystem::create_directories(directory());
  std::ofstream(directory() + "/CURRENT") << "MANIFEST-000002\n";
  EXPECT_EQ(Store::open(options()).error().code, Errc::kForeign);
  EXPECT_EQ(std::distance(std::filesystem::directory_iterator(directory()), {}), 1);
}

TEST_F(SurprisesTest, Store_AssignedItsOwnHandle_RunsOnAndStillStops) {
  const KeyValue handle = open();
  store() = store().traced({});
  put("k", "v");
  store() = store().as({});
  EXPECT_EQ(get("k"), "v");
  close();
  EXPECT_EQ(KeyValue(handle).put("k", "w").error().code, Errc::kShuttingDown);
}

TEST_F(SurprisesTest, EmptyBatch_SucceedsUnlessItHasACondition) {
  open();
  EXPECT_EQ(store().write(WriteBatch()).value().revision, 0U);
  EXPECT_EQ(store().write(WriteBatch().require_absent("k")).error().code, Errc::kBadRequest);
  store().stop();
  EXPECT_EQ(store().write(WriteBatch()).error().code, Errc::kShuttingDown);
}

TEST(Timeouts, OfNarrowTypes_KeepTheirLength) {
  using std::chrono::duration;
  EXPECT_EQ(milliseconds(Timeout(duration<std::int32_t, std::micro>(600'000'000))), seconds{600});
  EXPECT_EQ(milliseconds(Timeout(duration<std::int8_t>(3))), seconds{3});
  EXPECT_EQ(milliseconds(Timeout(std::chrono::hours::max())), std::chrono::hours{24});
  EXPECT_TRUE(Timeout(duration<double>(std::nan(""))).over());
}

TEST_F(SurprisesTest, Snapshot_ThatIsOlderThanAScanAsks_RefusesIt) {
  const Snapshot before = open().snapshot().value();
  const Revision written = store().put("k", "v").value().revision;
  EXPECT_EQ(before.scan({.read = {.min_revision = written}}).error().code, Errc::kBadRequest);
  EXPECT_TRUE(store().snapshot().value().scan({.read = {.min_revision = written}}));
}

TEST_F(SurprisesTest, NoThreadLeft_AnOpenStoreServesOnThoseItHas) {
  open();
  const NoMoreThreads limit;
  put("k", "v");
  EXPECT_EQ(store().scan({.count_only = true}).value().count, 1u);
  EXPECT_TRUE(store().compact());
}

TEST(ErrorCode, InAStream_IsItsName) {
  EXPECT_EQ((std::ostringstream() << Errc::kNoLeader).str(), "no_leader");
}

// --- in memory ---------------------------------------------------------------------------------

TEST(MemoryStorage, KeepsEachStoreApart_AndNothingAfterIt) {
  auto one = Store::open({.storage = Storage::kMemory}).value();
  auto two = Store::open({.partitions = 4, .storage = Storage::kMemory}).value();
  one.put("k", "one").value();
  EXPECT_FALSE(two.get("k").value());
  EXPECT_TRUE(one.compact());
  EXPECT_TRUE(one.reconfigure({.timeout = seconds{9}}));
  EXPECT_EQ(one.get("k").value()->value, "one");
  EXPECT_FALSE(std::filesystem::exists(one.options().data_dir));
  one = Store::open({.storage = Storage::kMemory}).value();
  EXPECT_FALSE(one.get("k").value());
}

TEST_F(SurprisesTest, MissingStore_IsNotCreatedIfThatIsForbidden) {
  std::filesystem::create_directory(directory("not mounted"));
  const auto existing = [this](const std::string& name) {
    return Store::open({.data_dir = directory(name), .create_if_missing = false});
  };
  EXPECT_EQ(existing("not mounted").error().code, Errc::kConfiguration);
  EXPECT_EQ(existing("misspelt/data").error().code, Errc::kConfiguration);
  EXPECT_TRUE(std::filesystem::is_empty(directory("not mounted")));
  EXPECT_FALSE(std::filesystem::exists(directory("misspelt")));
  open().put("k", "v").value();
  close();
  EXPECT_TRUE(existing("store").value().get("k").value());
  const auto in_memory = Store::open({.storage = Storage::kMemory, .create_if_missing = false});
  EXPECT_NE(in_memory.error().detail.find("must be true with Storage::kMemory"), std::string::npos);
}

std::string incompressible(std::mt19937_64& random, std::size_t size) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random());
  return bytes;
}

TEST(MemoryStorage, ThatIsHalfFull_RefusesWritesUntilKeysAreDeleted) {
  auto store = Store::open({.storage_bytes_max = 16u << 20, .storage = Storage::kMemory}).value();
  std::mt19937_64 random(1);
  Result<PutResult> put;
  int puts = 0;
  for (; put && puts < 200; ++puts)
    put =
        store.put(std::to_string(puts), incompressible(random, 100'000), {.timeout = seconds{60}});
  ASSERT_FALSE(put);
  EXPECT_EQ(put.error().code, Errc::kDiskFull) << put.error().message();
  EXPECT_GT(puts, 83);
  EXPECT_LT(puts, 100);
  EXPECT_TRUE(store.get("0").value());
  EXPECT_TRUE(store.remove_all("", {.all_keys = true}));
  EXPECT_TRUE(eventually(store, [&] { return store.put("k", "v").has_value(); }));
}

TEST(MemoryStorage, ThatIsOverwrittenManyTimes_NeverFillsUp) {
  auto store = Store::open({.storage_bytes_max = 16u << 20, .storage = Storage::kMemory}).value();
  std::mt19937_64 random(1);
  const std::string bytes = incompressible(random, 1u << 20);
  // The live data are just below half of the size, and the dead ones in value files may be as many.
  for (int i = 0; i < 3200; ++i) {
    const auto put =
        store.put(std::to_string(random() % 400), bytes.substr(random() % 1'000'000, 20'000),
                  {.timeout = seconds{60}});
    ASSERT_TRUE(put) << i << ": " << put.error().message();
  }
}

TEST(MemoryStorage, WhoseHistoryFillsIt_RefusesWrites_HoweverManyValuesAreDead) {
  Options options{.storage_bytes_max = 16u << 20, .storage = Storage::kMemory};
  options.history = std::chrono::hours{1};
  auto store = Store::open(options).value();
  std::mt19937_64 random(1);
  Result<PutResult> put;
  for (int i = 0; put && i < 20'000; ++i)
    put = store.put(std::to_string(i % 100), incompressible(random, 20'000),
                    {.timeout = seconds{60}});
  ASSERT_FALSE(put);
  EXPECT_EQ(put.error().code, Errc::kDiskFull) << put.error().message();
}

TEST(MemoryStorage, WithADirectoryOrPeers_IsRefused) {
  for (const Options& wrong :
       {Options{.data_dir = "d", .storage = Storage::kMemory},
        Options{.node_id = 1, .peer = "127.0.0.1:1", .storage = Storage::kMemory},
        Options{.storage_bytes_max = 0, .storage = Storage::kMemory},
        Options{.data_dir = "d", .storage_bytes_max = 1u << 29}})
    EXPECT_EQ(Store::open(wrong).error().code, Errc::kConfiguration);
}

TEST(MemoryStorage, OfATestCluster_OutlastsRestarts) {
  auto cluster = TestCluster::start(3, [](Options& o) { o.storage = Storage::kMemory; }).value();
  cluster.node(1).put("k", "v", {.timeout = seconds{30}}).value();
  for (const std::uint64_t id : {1, 2, 3}) cluster.stop(id);
  for (const std::uint64_t id : {1, 2, 3}) cluster.restart(id).value();
  cluster.wait_ready(milliseconds::max()).value();
  EXPECT_EQ(cluster.node(2).get("k", {.timeout = seconds{30}}).value()->value, "v");
  EXPECT_FALSE(std::filesystem::exists(cluster.node(2).options().data_dir));
}

}  // namespace
}  // namespace cairn::kv
