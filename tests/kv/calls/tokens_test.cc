// The calls with Asio's completion tokens, and their cancellation.
#include <boost/asio/awaitable.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>

#include "cairn/kv/async.h"
#include "cairn/kv/client.h"
#include "cairn/kv/test_cluster.h"
#include "tests/kv/calls/support.h"

namespace cairn::kv {
namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;

/// The strings are long, so that a sanitizer notices if gcc 12 destroys one twice.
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

  const Txn add{.then = {TxnOp::add(id, 1)}};
  const auto twice = [&](Transaction& t) { t.put(id, 2 * t.number(id)); };
  const auto append = [](const Item* was) { return was->value + "0"; };
  const auto all = [](const Item&) { return true; };
  (co_await async_txn(kv, add, token)).value();
  (co_await async_transact(kv, twice, {.idempotency_key = id}, token)).value();
  const UpdateResult updated = (co_await async_update(kv, id, append, token)).value();
  EXPECT_EQ(updated.value, "40");
  const std::uint64_t visited = (co_await async_for_each(kv, {.prefix = id}, all, token)).value();
  EXPECT_EQ(visited, 1u);
  const EventBatch batch = (co_await async_next(watch, {.wait = 20s}, token)).value();
  EXPECT_EQ(batch.events.at(0).item.value, "1");

  (co_await async_usage(kv, UsageRequest(), token)).value();
  (co_await async_history(kv, HistoryRequest(), token)).value();
  (co_await async_revoke_lease(kv, lease, token)).value();
  (co_await async_sleep(kv, 0s, token)).value();
  (co_await async_release(lock, token)).value();
  const LockState state = (co_await async_inspect_lock(kv, id, token)).value();
  EXPECT_FALSE(state.held);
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

  TestCluster cluster_ = TestCluster::start(3).value();
  Client client_ = Client::connect(cluster_.client_endpoints()).value();
  std::vector<KeyValue*> doors_{&cluster_.node(1), &client_};
};

TEST_F(Tokens, EveryCall_CanBeAwaited_AndCancelled) {
  std::string id(60, 'i');
  for (KeyValue* kv : doors_) {
    id += "i";
    asio::io_context context;
    asio::co_spawn(context, await_each(*kv, id), [](const std::exception_ptr& failure) {
      if (failure) std::rethrow_exception(failure);
    });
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
  for (KeyValue* kv : doors_) {
    const Error read = cancelled([&](auto t) { async_get(*kv, "k", t); });
    const Error write = cancelled([&](auto t) { async_put(*kv, "k", "v", t); });
    EXPECT_EQ(read.code, Errc::kCancelled);
    EXPECT_EQ(read.committed, Committed::kNo);
    EXPECT_EQ(write.code, Errc::kCancelled);
    EXPECT_EQ(write.committed, Committed::kUnknown);
  }
}

}  // namespace
}  // namespace cairn::kv
