// The calls with Asio's completion tokens, and their cancellation.
#include <boost/asio/awaitable.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <future>

#include "cairn/kv/async.h"
#include "cairn/kv/client.h"
#include "cairn/kv/test_cluster.h"
#include "tests/kv/key_value/support.h"

namespace cairn::kv {
namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;

/// The strings are long, so that a sanitizer notices if one is destroyed twice.
asio::awaitable<void> await_each(KeyValue& kv, const std::string& id) {
  const auto& token = asio::use_awaitable;
  Lock lock = (co_await async_lock(kv, id, {.ttl = 1min, .value = id}, token)).value();
  Watch watch = (co_await async_watch(kv, {.prefix = id}, token)).value();
  const LeaseId lease = (co_await async_grant_lease(kv, 1min, token)).value().id;
  (co_await async_put(kv, id, "1", {.lease = lease, .fence = lock.fence()}, token)).value();
  (co_await async_get(kv, id, {.fence = lock.fence()}, token)).value();
  (co_await async_scan(kv, {.prefix = id, .read = {.fence = lock.fence()}}, token)).value();
  const ReadOptions named{.fence = lock.fence()};
  (co_await async_scan(kv, {.prefix = id, .read = named}, token)).value();
  (co_await async_keep_alive(kv, lease, token)).value();
  const Lease inspected = (co_await async_inspect_lease(kv, lease, token)).value();
  EXPECT_EQ(inspected.keys.size(), 1u);

  const auto append = [](const Item* was) { return was->value + "0"; };
  const auto all = [](const Item&) { return true; };
  (co_await async_txn(kv, {.then = {TxnOp::add(id, 1)}}, token)).value();
  (co_await async_transact(
       kv, [id](Transaction& t) { t.put(id, 2 * t.number(id)); }, {.idempotency_key = id}, token))
      .value();
  const UpdateResult updated = (co_await async_update(kv, id, append, token)).value();
  EXPECT_EQ(updated.value, "40");
  const std::uint64_t visited = (co_await async_for_each(kv, {.prefix = id}, all, token)).value();
  EXPECT_EQ(visited, 1u);
  const EventBatch batch = (co_await async_next(watch, {.wait = 20s}, token)).value();
  EXPECT_EQ(batch.events.at(0).item.value, "1");

  HeldLease held = (co_await async_hold_lease(kv, {.ttl = 1min, .near = id}, token)).value();
  (co_await async_put(kv, id + "/held", "1", {.lease = held.id()}, token)).value();
  const std::string below = id + "/", end = id + "/a";
  const auto none = (co_await async_remove_prefix(kv, below, {.end = end}, token)).value();
  EXPECT_EQ(none.deleted, 0u);
  const LeaseList leases = (co_await async_list_leases(kv, {.limit = 1}, token)).value();
  EXPECT_EQ(leases.leases.size(), 1u);
  (co_await async_revoke(held, token)).value();

  const FollowCallbacks ignore{.reset = [] {}, .apply = [](const EventBatch&) {}};
  Follower follower = (co_await async_follow(kv, {.prefix = id}, ignore, token)).value();
  (co_await async_sync(follower, 1min, token)).value();
  EXPECT_TRUE(follower.status().value().loaded);
  (co_await async_wait_for_replicas(kv, 3, 1min, token)).value();
  const MemberChange change{.promote = 9};
  const auto changed = co_await async_change_members(kv, change, token);
  EXPECT_EQ(outcome_of(changed), "unknown_node");

  (co_await async_usage(kv, UsageRequest(), token)).value();
  (co_await async_history(kv, HistoryRequest(), token)).value();
  (co_await async_revoke_lease(kv, lease, token)).value();
  (co_await async_sleep(kv, 0s, token)).value();
  (co_await async_release(lock, token)).value();
  const LockState state = (co_await async_inspect_lock(kv, id, token)).value();
  EXPECT_FALSE(state.held);
}

/// Counts the events of a watch, with a timer that keeps cancelling the wait, until a key is
/// "last".
asio::awaitable<void> count_against_a_timer(Watch& watch, int& seen) {
  using asio::experimental::awaitable_operators::operator||;
  const auto& token = asio::use_awaitable;
  asio::steady_timer timer(co_await asio::this_coro::executor);
  for (;;) {
    timer.expires_after(1ms);
    const auto first = co_await (async_next(watch, token) || timer.async_wait(token));
    if (first.index() == 1) continue;
    for (const Event& event : std::get<0>(first).value().events) {
      if (event.item.value == "last") co_return;
      ++seen;
    }
  }
}

asio::awaitable<void> wait_for_events(KeyValue& kv, Watch& watch, bool& waits) {
  const Lock lock = (co_await async_lock(kv, "of the frame", asio::use_awaitable)).value();
  waits = true;
  (void)co_await async_next(watch, asio::use_awaitable);
  ADD_FAILURE() << "the coroutine was resumed";
}

void rethrow_failure(const std::exception_ptr& failure) {
  if (failure) std::rethrow_exception(failure);
}

class Tokens : public testing::Test {
 protected:
  /// Begins a call, cancels it, and returns its error.
  template <class Begin>
  static Error cancelled(Begin begin) {
    asio::io_context context;
    asio::cancellation_signal signal;
    Error error(Errc::kInternal, "the call succeeded");
    begin(
        asio::bind_cancellation_slot(signal.slot(), asio::bind_executor(context, [&](auto result) {
                                       if (!result) error = result.error();
                                     })));
    signal.emit(asio::cancellation_type::terminal);
    context.run();
    return error;
  }

  /// A wait with this token is cancelled, unless it is refused because another is under way.
  static std::stop_token stopped() {
    std::stop_source source;
    source.request_stop();
    return source.get_token();
  }

  TestCluster cluster_ = TestCluster::start(3).value();
  Client client_ = Client::connect(cluster_.client_endpoints()).value();
  std::vector<KeyValue*> doors_{&cluster_.node(1), &client_};
};

TEST_F(Tokens, EveryCall_CanBeAwaited_AndCancelled) {
  std::string id(60, 'i');
  for (KeyValue* kv : doors_) {
    id += "i";
    asio::io_context context;
    asio::co_spawn(context, await_each(*kv, id), rethrow_failure);
    context.run();

    const Lock held = kv->lock("name").value();
    Watch watch = kv->watch({.key = "quiet"}).value();
    const EventsRequest events{.watch = {.key = "quiet"}, .wait = 1min};
    EXPECT_EQ(cancelled([&](auto t) { async_lock(*kv, "name", t); }).code, Errc::kCancelled);
    EXPECT_EQ(cancelled([&](auto t) { async_next(watch, t); }).code, Errc::kCancelled);
    EXPECT_EQ(cancelled([&](auto t) { async_ask(*kv, events, t); }).code, Errc::kCancelled);
  }

  // Without a quorum nothing answers before the cancellation does.
  cluster_.stop(2);
  cluster_.stop(3);
  bool is_unsent = false;
  for (KeyValue* kv : doors_) {
    const Error read = cancelled([&](auto t) { async_get(*kv, "k", t); });
    const char* const key = kv == &client_ ? "by a client" : "k";
    const Error write = cancelled([&](auto t) { async_put(*kv, key, "v", t); });
    EXPECT_EQ(read.code, Errc::kCancelled);
    EXPECT_EQ(read.committed, Committed::kNo);
    EXPECT_EQ(write.code, Errc::kCancelled);
    // A client may be cancelled before it has sent the put.
    is_unsent = kv == &client_ && write.committed == Committed::kNo;
    EXPECT_TRUE(is_unsent || write.committed == Committed::kUnknown);
  }
  ASSERT_TRUE(cluster_.restart(2));
  ASSERT_TRUE(client_.put("later", "v", {.timeout = 1min}));
  EXPECT_FALSE(is_unsent && client_.get("by a client").value());
}

TEST_F(Tokens, CallThatIsRefusedAtOnce_CompletesOnlyAfterItHasReturned) {
  KeyValue stopped_store = cluster_.node(1);
  cluster_.stop(1);
  asio::io_context context;
  std::string story;
  const auto note = [&story](auto result) { story += outcome_of(result) + " "; };
  asio::post(context, [&] {
    Lock none;
    async_put(stopped_store, "k", "v", asio::bind_executor(context, note));
    async_release(none, asio::bind_executor(context, note));
    story += "returned ";
  });
  context.run();
  EXPECT_EQ(story, "returned shutting_down ok ");
}

TEST_F(Tokens, DeferredCall_OwnsItsArguments_AndTakesAMoveOnlyHandler) {
  auto put = async_put(client_, std::string(60, 'k'), "v", asio::deferred);
  EXPECT_EQ(value_at(client_, std::string(60, 'k')), "-");
  asio::io_context context;
  std::move(put)(asio::bind_executor(
      context, [only = std::make_unique<int>()](auto result) { result.value(); }));
  context.run();
  EXPECT_EQ(value_at(client_, std::string(60, 'k')), "v");
}

TEST_F(Tokens, WaitsForTheCluster_Succeed_TimeOut_AndAreCancelled) {
  Store& store = cluster_.node(1);
  Answers<void> answers;
  async_wait_ready(store, 1min, answers.callback());
  EXPECT_EQ(outcome_of(answers.take(store)), "ok");
  store.drain(true);
  async_wait_ready(store, 1ms, answers.callback());
  EXPECT_EQ(outcome_of(answers.take(store)), "timeout");
  EXPECT_EQ(cancelled([&](auto t) { async_wait_ready(store, 1h, t); }).code, Errc::kCancelled);
  EXPECT_EQ(cancelled([&](auto t) { async_wait_for_replicas(store, 4, 1h, t); }).code,
            Errc::kCancelled);
}

TEST_F(Tokens, NextOrTimer_InALoop_LosesNoEvent) {
  constexpr int kPuts = 500;
  for (KeyValue* kv : doors_) {
    Watch watch = kv->watch({.key = "k"}).value();
    [[maybe_unused]] const auto writer = std::async(std::launch::async, [kv] {
      for (int i = 0; i < kPuts; ++i) EXPECT_TRUE(kv->put("k", std::to_string(i)));
      EXPECT_TRUE(kv->put("k", "last"));
    });
    asio::io_context context;
    int seen = 0;
    asio::co_spawn(context, count_against_a_timer(watch, seen), rethrow_failure);
    context.run_for(60s);
    EXPECT_EQ(seen, kPuts);
  }
}

TEST_F(Tokens, Cancellation_ThatOvertakesAnAnswer_KeepsTheBatch_AndGivesTheLockBack) {
  for (KeyValue* kv : doors_) {
    Watch watch = kv->watch({.key = "k"}).value();
    ASSERT_TRUE(kv->put("k", "v"));
    // The answer waits in the context, which does not run yet.
    const auto next = [&](auto t) {
      async_next(watch, t);
      ASSERT_TRUE(eventually(
          *kv, [&] { return watch.next({.stop = stopped()}).error().code == Errc::kCancelled; }));
    };
    EXPECT_EQ(cancelled(next).code, Errc::kCancelled);
    EXPECT_EQ(watch.next({.wait = 0ms}).value().events.size(), 1u);

    const auto held = [&] { return kv->inspect_lock("name").value().held; };
    const auto lock = [&](auto t) {
      async_lock(*kv, "name", {.ttl = 1h}, t);
      ASSERT_TRUE(eventually(*kv, held));
    };
    EXPECT_EQ(cancelled(lock).code, Errc::kCancelled);
    EXPECT_TRUE(eventually(*kv, [&] { return !held(); }));
  }
}

TEST_F(Tokens, Context_ThatIsDestroyedFirst_TakesItsCallsWithIt) {
  for (KeyValue* kv : doors_) {
    Watch watch = kv->watch({.key = "k"}).value();
    const Lock held = kv->lock("name").value();
    const auto waiting = [&] { return kv->inspect_lock("name").value().waiting; };
    auto context = std::make_unique<asio::io_context>();
    bool waits = false;
    const auto never = [](const auto&) { ADD_FAILURE() << "the handler was called"; };
    asio::co_spawn(*context, wait_for_events(*kv, watch, waits), asio::detached);
    async_lock(*kv, "name", asio::bind_executor(asio::make_strand(*context), never));
    async_sleep(*kv, 1h, asio::bind_executor(*context, never));
    while (!waits && !context->stopped()) context->run_one();
    ASSERT_TRUE(eventually(*kv, [&] { return waiting() == 1; }));
    context.reset();

    EXPECT_FALSE(kv->inspect_lock("of the frame").value().held);
    EXPECT_TRUE(eventually(*kv, [&] { return waiting() == 0; }));
    ASSERT_TRUE(kv->put("k", "v"));
    EXPECT_EQ(watch.next().value().events.size(), 1u);
  }
}

}  // namespace
}  // namespace cairn::kv
