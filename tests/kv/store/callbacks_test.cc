// Callbacks on the program's own executor, a loop that is held, and the news of a node's state.
#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <stdexcept>
#include <vector>

#include "cairn/kv/test_cluster.h"
#include "tests/kv/store/threads.h"
#include "wal/thread_executor.h"

namespace cairn::kv {
namespace {

/// Collects what other threads tell, and lets the test wait for it.
template <class T>
class Heard {
 public:
  void add(const T& one) {
    const std::lock_guard lock(mutex_);
    all_.push_back(one);
    changed_.notify_all();
  }
  /// Drops everything up to the first one that matches, and returns that.
  std::optional<T> await(const std::function<bool(const T&)>& matches) {
    std::unique_lock lock(mutex_);
    const auto first = [&] { return std::find_if(all_.begin(), all_.end(), matches); };
    if (!changed_.wait_for(lock, seconds{30}, [&] { return first() != all_.end(); }))
      return std::nullopt;
    T found = *first();
    all_.erase(all_.begin(), first() + 1);
    return found;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<T> all_;
};

class CallbacksTest : public StoreFixture {
 protected:
  ~CallbacksTest() override { close(); }

  Options logging() {
    Options o = options();
    o.log = [this](const LogLine& line) { lines.add(line); };
    return o;
  }
  /// One thread is the hardest case: whatever a callback waits for must not queue behind it.
  Store& open_with_executor() {
    Options o = logging();
    o.callback_executor = [this](std::function<void()> task) { executor.post(std::move(task)); };
    return open(o);
  }
  template <class T>
  Callback<T> on_executor(Promised<T>& answer) {
    return [this, done = answer.callback()](Result<T> result) {
      EXPECT_TRUE(executor.on_this_thread());
      done(std::move(result));
    };
  }

  Heard<LogLine> lines;
  wal::ThreadExecutor executor{"callbacks"};
};

TEST_F(CallbacksTest, Executor_ItsCallbacksMayMakeEveryPlainCall) {
  Store& kv = open_with_executor();
  Promised<void> ended;
  kv.async_put("k", "v", {}, [&, done = on_executor(ended)](const Result<PutResult>&) {
    EXPECT_EQ(get("k"), "v");
    Watch watch = kv.watch({.key = "n"}).value();
    EXPECT_TRUE(kv.transact([](Transaction& t) { t.put("n", t.number("n") + 1); }));
    EXPECT_EQ(watch.next().value().events.size(), 1U);
    EXPECT_TRUE(kv.lock("l").value().release());
    EXPECT_TRUE(kv.keep_alive(kv.grant_lease(seconds{10}).value().id));
    EXPECT_TRUE(kv.backup([](std::string_view) { return true; }));
    done(kv.sleep(milliseconds{1}));
  });
  EXPECT_TRUE(ended.get());
}

TEST_F(CallbacksTest, Executor_RunsTheCallbacksOfWatchesLocksAndTransactions) {
  Store& kv = open_with_executor();
  Promised<EventBatch> batch;
  const Watch watch = kv.watch({.key = "n"}, on_executor(batch)).value();
  Promised<TransactResult> transacted;
  const auto add_one = [this](Transaction& t) {
    EXPECT_TRUE(executor.on_this_thread());
    t.put("n", t.number("n") + 1);
  };
  kv.async_transact(add_one, {}, on_executor(transacted));
  EXPECT_TRUE(transacted.get());
  EXPECT_TRUE(batch.get());
  Promised<Lock> locked;
  kv.async_lock("l", {}, on_executor(locked));
  Lock lock = locked.get().value();
  Promised<void> released;
  lock.async_release(on_executor(released));
  EXPECT_TRUE(released.get());
}

TEST_F(CallbacksTest, Executor_WhileItIsBlockedWritesGoOnAndLocksAreRenewed) {
  Store& kv = open_with_executor();
  Promised<Lock> locked;
  kv.async_lock("l", {.ttl = seconds{2}}, locked.callback());
  const Lock lock = locked.get().value();
  const BlockedCallback blocked(kv);
  put("k", "v");
  ASSERT_TRUE(kv.sleep(milliseconds{2200}));
  EXPECT_TRUE(lock.held());
}

TEST_F(CallbacksTest, Executor_ACallbackThatThrowsIsLogged) {
  open_with_executor().async_sleep({}, [](const Result<void>&) { throw std::runtime_error("oh"); });
  EXPECT_TRUE(lines.await([](const LogLine& line) { return line.text == "a callback threw: oh"; }));
  put("k", "v");
}

TEST_F(CallbacksTest, Executor_ThatRefusesOrIsGone_LosesNoAnswer) {
  Options refusing = options();
  refusing.callback_executor = [](const std::function<void()>&) { throw std::runtime_error("no"); };
  Promised<PutResult> written, late;
  open(refusing).async_put("k", "v", {}, written.callback());
  EXPECT_TRUE(written.get());

  KeyValue handle = open_with_executor();
  close();
  executor.stop();
  handle.async_put("k", "v", {}, late.callback());
  EXPECT_EQ(late.get().error().code, Errc::kShuttingDown);
}

TEST_F(CallbacksTest, HeldLoop_IsLoggedWhileItIsHeldAndCounted) {
  open(logging());
  const auto is = [](const char* event) {
    return [event](const LogLine& line) { return line.event == event; };
  };
  {
    const BlockedCallback held(store());
    const auto line = lines.await(is("loop_held"));
    ASSERT_TRUE(line);
    EXPECT_EQ(line->level, LogLine::Level::kWarning);
  }
  EXPECT_TRUE(lines.await(is("loop_resumed")));
  EXPECT_GE(metric_of(store(), "cairn_loop_held_total"), 1);
  EXPECT_GE(metric_of(store(), "cairn_loop_held_seconds_total"), 0.3);
}

TEST(OnChange, TellsReadinessLeadersAndMembers) {
  Heard<NodeChange> changes;
  const auto listen = [&changes](Options& o) {
    if (o.node_id == 1) o.on_change = [&changes](const NodeChange& now) { changes.add(now); };
  };
  auto cluster = TestCluster::start(3, listen).value();
  Store& node = cluster.node(1);
  EXPECT_TRUE(changes.await([](const NodeChange& c) { return c.ready && c.members.size() == 3; }));

  const std::uint64_t other = node.cluster().partitions.at(0).leader == 2 ? 3 : 2;
  ASSERT_TRUE(eventually(node, [&] { return node.move_leader(0, other).has_value(); }));
  EXPECT_TRUE(changes.await([other](const NodeChange& c) {
    return c.leaders_changed && c.leaders == std::vector{other};
  }));

  node.drain(true);
  EXPECT_TRUE(changes.await(
      [](const NodeChange& c) { return c.readiness_changed && !c.ready && !c.not_ready.empty(); }));

  ASSERT_TRUE(eventually(node, [&] { return node.change_members({.remove = {3}}).has_value(); }));
  EXPECT_TRUE(changes.await(
      [](const NodeChange& c) { return c.members_changed && c.members.size() == 2; }));
}

}  // namespace
}  // namespace cairn::kv
