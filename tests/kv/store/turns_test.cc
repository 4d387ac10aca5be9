// Callers and the log's thread borrow the turn of an idle loop. The simulator cannot see the races
// of that, so these tests are meant for ThreadSanitizer above all.
#include <pthread.h>

#include <atomic>
#include <boost/asio/post.hpp>
#include <thread>
#include <vector>

#include "cairn/kv/async.h"
#include "cairn/kv/test_cluster.h"
#include "kv/store/host/store_impl.h"
#include "tests/kv/store/hanging_disk.h"
#include "tests/kv/store/threads.h"

namespace cairn::kv {
namespace {

constexpr milliseconds kLongTimeout = seconds{60};

std::thread::id loop_thread_of(Store& store) {
  std::promise<std::thread::id> id;
  store.async_sleep({}, [&id](const Result<void>&) { id.set_value(std::this_thread::get_id()); });
  return id.get_future().get();
}

/// Threads that make every kind of call until the store stops. Each callback checks its thread.
class MixedLoad {
 public:
  explicit MixedLoad(Store& store, const std::string& keys = "plain/")
      : store_(store), loop_thread_(loop_thread_of(store)) {
    watch_ = store.watch({.prefix = "plain/"}, std::bind_front(&MixedLoad::seen, this)).value();
    for (const char* key : {"1", "2"}) repeat([this, keys, key] { write_plainly(keys + key); });
    repeat([this] { write_asynchronously(); });
  }
  ~MixedLoad() { stop(); }

  /// Waits until writes of both kinds have succeeded, and events have come.
  void await_progress() {
    for (std::atomic<int>* count : {&plain_writes_, &async_writes_, &events_}) {
      const int wanted = *count + 100;
      ASSERT_TRUE(eventually(store_, [&] { return *count >= wanted; }));
    }
  }
  /// Has the node offer events to EventsRequest::take, which it calls from inside a turn.
  void take_events() {
    const auto taken = std::make_shared<int>(0);
    const auto take = [this, taken](const EventBatch&) {
      expect_loop_thread();
      return ++*taken < 20;
    };
    EXPECT_TRUE(store_.ask(EventsRequest{.watch = {.prefix = "plain/"},
                                         .wait = seconds{10},
                                         .timeout = kLongTimeout,
                                         .take = take}));
  }
  /// Runs handlers on the loop's Asio context, which call the node at once.
  void run_handlers() {
    for (int i = 0; i < 50; ++i) {
      Promised<PutResult> answer;
      boost::asio::post(loop_executor(store_), [this, done = answer.callback()] {
        EXPECT_FALSE(store_.metrics().empty());
        store_.async_put("handler", "v", {.timeout = kLongTimeout}, done);
      });
      EXPECT_TRUE(answer.get());
    }
  }
  void stop() {
    stopping_ = true;
    store_.stop();
    EXPECT_TRUE(StoreAccess::host(store_).await_closed(kLongTimeout));
    for (std::thread& thread : std::exchange(threads_, {})) thread.join();
  }

 private:
  void repeat(const std::function<void()>& step) {
    threads_.emplace_back([this, step] {
      while (!stopping_) step();
    });
  }
  /// A stop answers what is left on other threads.
  void expect_loop_thread() const {
    EXPECT_TRUE(std::this_thread::get_id() == loop_thread_ || stopping_);
  }

  void write_plainly(const std::string& key) {
    const Result<PutResult> put = store_.put(key, "v", {.timeout = kLongTimeout});
    const Result<std::optional<Item>> got = store_.get(key);
    if (!put || !got) return;
    ASSERT_TRUE(*got);
    EXPECT_EQ((*got)->mod_revision, put->revision);
    if (++plain_writes_ % 4 == 0) (void)store_.txn({.then = {TxnOp::add("count", 1)}});
  }

  void write_asynchronously() {
    Promised<PutResult> answer;
    store_.async_put("async", "v", {.timeout = kLongTimeout},
                     [this, done = answer.callback()](Result<PutResult> put) {
                       expect_loop_thread();
                       done(std::move(put));
                     });
    if (answer.get()) ++async_writes_;
    // The pause lets the loop become idle, so that its turn changes hands.
    if (async_writes_ % 2 == 0) (void)store_.sleep(milliseconds{1});
  }

  void seen(const Result<EventBatch>& batch) {
    expect_loop_thread();
    if (!batch) return;
    for (const Event& event : batch->events) {
      EXPECT_LT(std::exchange(last_seen_, event.item.mod_revision), event.item.mod_revision);
      ++events_;
    }
  }

  Store& store_;
  const std::thread::id loop_thread_;
  std::atomic<bool> stopping_{false};
  std::atomic<int> plain_writes_{0}, async_writes_{0}, events_{0};
  Revision last_seen_ = 0;
  Watch watch_;
  std::vector<std::thread> threads_;
};

class Turns : public testing::TestWithParam<Storage> {
 protected:
  Store open() { return StoreAccess::open(options, disk).value(); }

  const std::shared_ptr<HangingDisk> disk = std::make_shared<HangingDisk>();
  Options options{.data_dir = "/store", .segment_bytes = 64u << 10, .storage = GetParam()};
};

INSTANTIATE_TEST_SUITE_P(, Turns, testing::Values(Storage::kDurable, Storage::kBackgroundSync));

TEST_P(Turns, CallsOfAllKinds_AHungDiskAndAStop_KeepCallbacksOnTheLoopsThread) {
  Store store = open();
  MixedLoad load(store);
  load.await_progress();
  disk->hang(true);
  Result<PutResult> put;
  EXPECT_TRUE(eventually(store, [&] {
    put = store.put("hangs", std::string(30'000, 'v'), {.timeout = milliseconds{50}});
    return !put;
  }));
  disk->hang(false);
  load.await_progress();
  load.take_events();
  load.await_progress();
  load.run_handlers();
}

TEST_P(Turns, Stop_AmidCalls_AnswersEveryOne) {
  for (int round = 0; round < 3; ++round) {
    Store store = open();
    MixedLoad(store).await_progress();
  }
}

TEST_P(Turns, Stop_WithAHungDisk_EndsThePlainCallThatWaits) {
  Store store = open();
  disk->hang(true);
  std::atomic<int> begun{0};
  auto writer = std::async(std::launch::async, [&] {
    for (++begun; store.put("k", std::string(30'000, 'v'), {.timeout = kLongTimeout});) ++begun;
  });
  EXPECT_TRUE(eventually(store, [&] { return begun > 0; }));
  std::thread stopper([&] { store.stop(); });
  EXPECT_EQ(writer.wait_for(seconds{30}), std::future_status::ready);
  disk->hang(false);
  stopper.join();
  EXPECT_TRUE(StoreAccess::host(store).await_closed(kLongTimeout));
}

TEST_P(Turns, PutsOfManyKeys_WithAHungDisk_EndWithinTheirTimeout) {
  Store store = open();
  store.put("the greatest key", "v").value();
  disk->hang(true);
  auto writer = std::async(std::launch::async, [&] {
    for (int key = 9'999; key > 9'000; --key)
      if (!store.put(std::to_string(key), "v", {.timeout = milliseconds{200}})) return;
  });
  EXPECT_EQ(writer.wait_for(seconds{30}), std::future_status::ready);
  disk->hang(false);
}

TEST_P(Turns, LogAndOnFailure_NeverRunOnTheCallersThread) {
  std::atomic<bool> failed{false};
  const auto expect_other_thread = [caller = std::this_thread::get_id()] {
    EXPECT_NE(std::this_thread::get_id(), caller);
  };
  std::atomic<bool> is_open{false};
  options.log = [&](const LogLine&) {
    if (is_open) expect_other_thread();
  };
  options.on_failure = [&](const Error&) {
    expect_other_thread();
    failed = true;
  };
  Store store = open();
  is_open = true;
  store.put("k", "v").value();
  disk->fail_writes();
  EXPECT_FALSE(store.put("k", "lost"));
  EXPECT_TRUE(eventually(store, [&] { return failed.load(); }) || failed);
}

TEST_P(Turns, Spans_AreHandedOverOnTheLoopsThread) {
  std::vector<std::thread::id> threads;
  options.tracing = {[&](const auto&) { threads.push_back(std::this_thread::get_id()); }, 1};
  Store store = open();
  const std::thread::id loop_thread = loop_thread_of(store);
  for (int i = 0; i < 20; ++i) store.put("k", "v").value();
  store.stop();
  EXPECT_GE(threads.size(), 20u);
  EXPECT_EQ(threads, std::vector(threads.size(), loop_thread));
}

TEST_P(Turns, Writes_WorkOnAStackOf64KiB) {
  options.history = seconds{60};
  open().put("old", std::string(5'000, 'o')).value();  // After the next start it is in a table.
  Store store = open();
  std::function<void()> calls = [&] {
    for (int i = 0; i < 50; ++i) {
      EXPECT_TRUE(store.put("old", std::string(5'000, 'v'), {.ttl = seconds{60}}));
      EXPECT_TRUE(store.txn({.then = {TxnOp::add("count", 1), TxnOp::get("old")}}));
      EXPECT_TRUE(store.write(WriteBatch().put("a", "1").remove("b")));
      EXPECT_TRUE(store.as({}).remove("a"));
      EXPECT_TRUE(store.transact([](Transaction& t) { t.put("b", t.number("count")); }));
    }
  };
#ifdef __SANITIZE_ADDRESS__
  constexpr std::size_t kStack = 256u << 10;  // AddressSanitizer pads each local variable.
#else
  constexpr std::size_t kStack = 64u << 10;
#endif
  pthread_attr_t small;
  ASSERT_EQ(::pthread_attr_init(&small), 0);
  ASSERT_EQ(::pthread_attr_setstacksize(&small, std::max<std::size_t>(kStack, PTHREAD_STACK_MIN)),
            0);
  const auto run = [](void* function) -> void* {
    (*static_cast<std::function<void()>*>(function))();
    return nullptr;
  };
  pthread_t thread{};
  ASSERT_EQ(::pthread_create(&thread, &small, run, &calls), 0);
  ::pthread_join(thread, nullptr);
  ::pthread_attr_destroy(&small);
}

TEST_P(Turns, CommitOfATransactionFunction_IsWrittenByItsCaller_OnlyIfNoSyncFollows) {
  Store store = open();
  const int before = HangingDisk::writes_of_this_thread;
  const bool is_durable = GetParam() == Storage::kDurable;
  EXPECT_TRUE(eventually(store, [&] {
    for (int i = 0; i < 20; ++i)
      store.transact([](Transaction& t) { t.put("k", t.number("k") + 1); }).value();
    return is_durable || HangingDisk::writes_of_this_thread > before;
  }));
  EXPECT_EQ(HangingDisk::writes_of_this_thread == before, is_durable);
}

TEST_P(Turns, Caller_WritesTheLogItself_OnlyIfNoSyncFollows) {
  Store store = open();
  const int before = HangingDisk::writes_of_this_thread;
  const bool is_durable = GetParam() == Storage::kDurable;
  EXPECT_TRUE(eventually(store, [&] {
    for (int i = 0; i < 20; ++i) store.put("k", "v").value();
    return is_durable || HangingDisk::writes_of_this_thread > before;
  }));
  EXPECT_EQ(HangingDisk::writes_of_this_thread == before, is_durable);
}

/// Queues tasks for blocking writes behind a busy loop, and counts those that would go directly.
int direct_among_queued(Store& store, int writes) {
  Host& host = StoreAccess::host(store);
  std::atomic<int> direct{0};
  {
    const BlockedCallback busy(store);
    for (int i = 0; i < writes; ++i)
      host.post_plain_call([&] { direct += host.queued_write_goes_directly() ? 1 : 0; });
  }
  EXPECT_TRUE(store.sleep({}));
  return direct;
}

TEST_P(Turns, QueuedWrites_GoDirectly_OnlyIfTheyAreFewAndNoSyncFollows) {
  Store store = open();
  const int expected = GetParam() == Storage::kDurable ? 0 : 2;
  // The node's own tasks may join the batch.
  EXPECT_TRUE(eventually(store, [&] { return direct_among_queued(store, 2) == expected; }));
  EXPECT_EQ(direct_among_queued(store, 8), 0);
}

TEST(CallerSyncs, PlainWrites_AreSyncedByTheirCaller_WhoIsToldOfAFailure) {
  const auto disk = std::make_shared<HangingDisk>();
  Store store = StoreAccess::open({.data_dir = "/store", .caller_syncs = true}, disk).value();
  const int before = HangingDisk::syncs_of_this_thread;
  EXPECT_TRUE(eventually(store, [&] {
    store.put("k", "v").value();
    return HangingDisk::syncs_of_this_thread > before;
  }));
  disk->fail_writes();
  EXPECT_FALSE(store.put("k", "lost"));
}

TEST(CallerSyncs, BesideOtherCalls_CallbacksStayOnTheLoopsThread) {
  Store store = StoreAccess::open({.data_dir = "/store", .caller_syncs = true},
                                  std::make_shared<HangingDisk>())
                    .value();
  MixedLoad(store).await_progress();
}

TEST(CallerSyncs, WhereNoCallerCouldSync_TheOptionIsRefused) {
  EXPECT_FALSE(validate({.storage = Storage::kMemory, .caller_syncs = true}));
  EXPECT_FALSE(validate({.data_dir = "d", .client = "127.0.0.1:7001", .caller_syncs = true}));
}

TEST(TurnsOfMembers, CallersAndLogThreadsBorrow_WhileCallbacksStayOnTheLoopsThread) {
  TestCluster cluster = TestCluster::start(3, [](Options& o) { o.client.clear(); }).value();
  MixedLoad one(cluster.node(1)), other(cluster.node(2), "plain/other/");  // One of them follows.
  one.await_progress();
  other.await_progress();
}

TEST(StopFlushWait, DiskThatHangs_IsNotWaitedFor) {
  EXPECT_FALSE(validate({.data_dir = "d", .stop_flush_wait = seconds{61}}));
  const auto disk = std::make_shared<HangingDisk>();
  Store store =
      StoreAccess::open({.data_dir = "/store", .stop_flush_wait = kLongTimeout}, disk).value();
  store.put("k", "v").value();
  disk->hang(true);
  const auto stopped = std::async(std::launch::async, [&store] { store.stop(); });
  EXPECT_EQ(stopped.wait_for(kLongTimeout / 2), std::future_status::ready);
  disk->hang(false);
  EXPECT_TRUE(StoreAccess::host(store).await_closed(kLongTimeout));
}

}  // namespace
}  // namespace cairn::kv
