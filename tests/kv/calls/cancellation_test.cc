// Once a cancelled call has completed, it runs no callback and costs nothing more.
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <deque>
#include <mutex>
#include <thread>

#include "tests/kv/calls/counting_driver.h"
#include "tests/kv/calls/every_call.h"
#include "tests/kv/key_value/support.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

constexpr auto kTerminal = boost::asio::cancellation_type::terminal;

/// A pool of threads may run its tasks in any order. Here the test chooses the worst one.
class CancellationOnAPool : public testing::Test {
 protected:
  ~CancellationOnAPool() override {
    store.stop();
    run_newest_first();
  }

  /// Waits for a task, and for the event loop to finish the turn that has queued it.
  void await_answer() {
    ASSERT_TRUE(eventually(store, [this] {
      const std::lock_guard lock(mutex);
      return !tasks.empty();
    }));
    ASSERT_TRUE(store.sleep({}));
  }
  bool run_newest() {
    std::unique_lock lock(mutex);
    if (tasks.empty()) return false;
    const std::function<void()> task = std::move(tasks.back());
    tasks.pop_back();
    lock.unlock();
    task();
    return true;
  }
  void run_newest_first() {
    while (run_newest()) continue;
  }
  void let_cancellation_overtake_answer() {
    await_answer();
    call.signal.emit(kTerminal);
    ASSERT_TRUE(store.sleep(milliseconds{1}));
    run_newest();
    EXPECT_EQ(call.error.value_or(Error()), Errc::kCancelled);
  }
  Store open() {
    Options options{.storage = Storage::kMemory};
    options.callback_executor = [this](std::function<void()> task) {
      const std::lock_guard lock(mutex);
      tasks.push_back(std::move(task));
    };
    return Store::open(options).value();
  }

  CallRecord call;
  std::mutex mutex;
  std::deque<std::function<void()>> tasks;
  Store store = open();
};

TEST_F(CancellationOnAPool, OfFollow_RunsNoCallback) {
  const auto note = [this](const auto&...) { call.note_callback(); };
  async_follow(store, {}, FollowCallbacks{note, note}, RecordingHandler{&call});
  let_cancellation_overtake_answer();
  run_newest_first();
  EXPECT_EQ(call.late_callbacks, 0);
}

TEST_F(CancellationOnAPool, OfHoldLease_ReportsNoLoss) {
  const HeldLeaseOptions options{.on_lost = [this](const Error&) { call.note_callback(); }};
  async_hold_lease(store, options, RecordingHandler{&call});
  let_cancellation_overtake_answer();
  store.stop();
  EXPECT_EQ(call.late_callbacks, 0);
}

TEST_F(CancellationOnAPool, OfWaitReady_EndsItsPolling) {
  store.drain(true);
  async_wait_ready(store, std::chrono::hours{1}, RecordingHandler{&call});
  call.signal.emit(kTerminal);
  ASSERT_TRUE(eventually(store, [this] { return !run_newest() && call.ends == 1; }));
  store.stop();
  EXPECT_FALSE(run_newest()) << "the stop has found a wait to end";
}

TEST_F(CancellationOnAPool, WithoutIt_TheCallbackOfFollowMayWaitForTheLoad) {
  store.async_follow({}, {[] {}, [](const EventBatch&) {}}, [this](Result<Follower> follower) {
    RecordingHandler{&call}(follower.value().sync());
  });
  await_answer();
  const std::jthread other_thread(
      [this] { (void)eventually(store, [this] { return !run_newest() && call.ends == 1; }); });
  ASSERT_TRUE(eventually(store, [this] { return !run_newest() && call.ends == 1; }));
  EXPECT_FALSE(call.error);
}

class Cancellation : public testing::Test {
 protected:
  ~Cancellation() override { driver->stop(); }
  NodeId start() {
    EXPECT_TRUE(story.up() && story.at_level());
    return story.leader_up();
  }

  CallRecord call, other_call;
  Story story{Story::options(seeds(1).front())};
  const NodeId leader = start();
  const std::shared_ptr<CountingDriver> driver =
      std::make_shared<CountingDriver>(story.world, leader);
  KeyValue kv{driver};
};

TEST_F(Cancellation, OfALongWait_LeavesNoTimerAndNoPoll) {
  async_wait_for_replicas(kv, 4, std::chrono::hours{1}, RecordingHandler{&call});
  async_sleep(kv, std::chrono::hours{1}, RecordingHandler{&other_call});
  story.world.run_for(seconds{3});
  EXPECT_EQ(call.ends + other_call.ends, 0);
  call.signal.emit(kTerminal);
  other_call.signal.emit(kTerminal);
  story.world.run_for(milliseconds{1100});
  EXPECT_EQ(call.ends + other_call.ends, 2);
  EXPECT_EQ(driver->pending(), 0u);
}

TEST_F(Cancellation, OfALock_GivesBackAGrantThatComesAfterTheOutage) {
  for (const NodeId node : story.world.running()) story.world.hang_disk(node, seconds{8});
  async_lock(kv, "job", {.ttl = std::chrono::hours{1}}, RecordingHandler{&call});
  story.world.run_for(milliseconds{100});
  call.signal.emit(kTerminal);
  story.world.run_for(seconds{15});
  EXPECT_EQ(call.error.value_or(Error()), Errc::kCancelled);
  EXPECT_FALSE(kv.inspect_lock("job").value().held);
  EXPECT_EQ(driver->pending(), 0u);
}

TEST_F(Cancellation, OfALockWhoseRequestIsLost_DoesNotTakeItAfterwards) {
  story.world.isolate(leader);
  async_lock(kv, "job", RecordingHandler{&call});
  story.world.run_for(milliseconds{100});
  call.signal.emit(kTerminal);
  story.world.run_for(seconds{6});
  const NodeId other = story.other_than(leader);
  const Revision token =
      story.ask(other, LockRequest{LockRequest::Action::kAcquire, "job"}).value().token;
  ASSERT_TRUE(story.ask(
      other, LockRequest{.action = LockRequest::Action::kRelease, .name = "job", .token = token}));
  story.world.rejoin(leader);
  story.world.run_for(seconds{15});
  EXPECT_EQ(outcome_of(kv.put("k", "v", {.fence = Fence{"job", token}})), "ok");
  EXPECT_EQ(driver->pending(), 0u);
}

TEST_F(Cancellation, ThatOvertakesAGrantInTheHandlersQueue_GivesItBack) {
  boost::asio::io_context context;
  async_grant_lease(kv, seconds{60}, boost::asio::bind_executor(context, RecordingHandler{&call}));
  story.world.run_for(seconds{1});
  call.signal.emit(kTerminal);
  context.run();
  story.world.run_for(seconds{1});
  EXPECT_EQ(call.error.value_or(Error()), Errc::kCancelled);
  EXPECT_TRUE(kv.list_leases().value().leases.empty());
}

}  // namespace
}  // namespace cairn::kv::sim
