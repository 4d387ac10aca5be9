// Handles, watches and locks when their Store or Client is moved, destroyed or loses its node.
#include <future>
#include <memory>

#include "cairn/kv/client.h"
#include "cairn/kv/saga.h"
#include "cairn/kv/test_cluster.h"
#include "tests/kv/key_value/support.h"
#include "tests/kv/store/support.h"

namespace cairn::kv {
namespace {

/// `owner` is a Store or a Client.
template <class Owner>
void move_and_destroy(Owner owner) {
  KeyValue handle = owner;
  std::promise<Errc> lost;
  Promised<EventBatch> followed;
  Promised<Lock> rival;
  Lock lock =
      owner.lock("name", {.on_lost = [&](const Error& why) { lost.set_value(why.code); }}).value();
  const Watch following = owner.watch({.key = "quiet"}, followed.callback()).value();
  Watch watch = owner.watch({.key = "k"}).value();
  owner.async_lock("name", {}, rival.callback());
  {
    const Owner moved = std::move(owner);
    ASSERT_TRUE(handle.put("k", "v", {.fence = lock.fence()}));
    EXPECT_EQ(watch.next().value().events.size(), 1u);
  }
  EXPECT_EQ(lost.get_future().get(), Errc::kShuttingDown);
  EXPECT_FALSE(lock.held());
  EXPECT_EQ(outcome_of(followed.get()), "shutting_down");
  EXPECT_EQ(outcome_of(rival.get()), "shutting_down");
  EXPECT_EQ(outcome_of(watch.next()), "shutting_down");
  EXPECT_EQ(outcome_of(lock.release()), "lock_lost");
  EXPECT_EQ(outcome_of(handle.transact([](Transaction& t) { t.put("k", "w"); })), "shutting_down");
}

using Ends = StoreFixture;

TEST_F(Ends, OfAStore_AreToldToAllThatOutliveIt) {
  move_and_destroy(Store::open(options()).value());
}

TEST_F(Ends, OfAClient_AreToldToAllThatOutliveIt_AndItsPlaceInAQueueGoes) {
  TestCluster cluster = TestCluster::start(1).value();
  move_and_destroy(Client::connect(cluster.client_endpoints()).value());

  Store& node = cluster.node(1);
  const auto waiting = [&] { return node.inspect_lock("other").value().waiting; };
  const Lock held = node.lock("other").value();
  Client client = Client::connect(cluster.client_endpoints()).value();
  client.async_lock("other", {.ttl = std::chrono::hours{1}}, nullptr);
  ASSERT_TRUE(eventually(node, [&] { return waiting() == 1; }));
  client.stop();
  EXPECT_TRUE(eventually(node, [&] { return waiting() == 0; }));
}

/// `observer` outlives the owner, which is a Store or a Client.
template <class Owner>
void stop_with_a_lock(Owner& owner, KeyValue& observer) {
  const auto state = [&] { return observer.inspect_lock("name").value(); };
  Answers<void> lost;
  Answers<Lock> own_waiter;
  const std::chrono::hours ttl{1};
  const Lock lock = owner.lock("name", {.ttl = ttl, .on_lost = lost.callback()}).value();
  owner.async_lock("name", {.ttl = ttl}, own_waiter.callback());
  ASSERT_TRUE(eventually(observer, [&] { return state().waiting == 1; }));
  owner.stop();
  EXPECT_EQ(lost.size(), 1u);
  EXPECT_FALSE(lock.held());
  EXPECT_EQ(outcome_of(own_waiter.take(observer)), "shutting_down");
  EXPECT_TRUE(eventually(observer, [&] { return !state().held; }));
}

TEST_F(Ends, ThatAreClean_GiveLocksBack) {
  TestCluster cluster = TestCluster::start(3).value();
  Client client = Client::connect(cluster.client_endpoints()).value();
  stop_with_a_lock(client, cluster.node(1));
  stop_with_a_lock(cluster.node(2), cluster.node(1));
}

TEST_F(Ends, OfAStoreInItsOwnCallback_GiveLocksBack) {
  Store& own = open();
  const Lock lock = own.lock("name", {.ttl = std::chrono::hours{1}}).value();
  Promised<void> stopped;
  own.async_sleep({}, [&own, tell = stopped.callback()](const Result<void>& slept) {
    own.stop();
    tell(slept);
  });
  ASSERT_TRUE(stopped.get());
  EXPECT_FALSE(open().inspect_lock("name").value().held);
}

TEST_F(Ends, OfAClientInItsOwnCallback_AreLikeAnyOther) {
  TestCluster cluster = TestCluster::start(1).value();
  Store& node = cluster.node(1);
  for (const bool with_lock : {false, true}) {
    auto client = std::make_unique<Client>(Client::connect(cluster.client_endpoints()).value());
    KeyValue handle = *client;
    const Lock lock =
        with_lock ? handle.lock("name", {.ttl = std::chrono::hours{1}}).value() : Lock();
    Promised<void> sleeper;
    Promised<PutResult> destroyed;
    handle.async_sleep(std::chrono::hours{1}, sleeper.callback());
    handle.async_put("k", "v", {}, [&, tell = destroyed.callback()](const Result<PutResult>& put) {
      EXPECT_EQ(client->stats().connections, 1u);
      client->stop();
      client.reset();
      tell(put);
    });
    EXPECT_TRUE(destroyed.get());
    EXPECT_EQ(outcome_of(sleeper.get()), "shutting_down");
    EXPECT_EQ(outcome_of(handle.get("k")), "shutting_down");
    EXPECT_TRUE(eventually(node, [&] { return !node.inspect_lock("name").value().held; }));
  }
}

// NOLINTBEGIN(bugprone-use-after-move): that is what this is about.
TEST_F(Ends, WhatWasMovedFrom_CanStillBeAsked) {
  TestCluster first_cluster = TestCluster::start(1).value();
  TestCluster cluster = std::move(first_cluster);
  EXPECT_EQ(first_cluster.size(), 0u);
  EXPECT_EQ(outcome_of(first_cluster.wait_ready(seconds{1})), "bad_request");

  Client first_client = Client::connect(cluster.client_endpoints()).value();
  Client client = std::move(first_client);
  first_client.stop();
  EXPECT_EQ(first_client.stats().connections, 1u);
  EXPECT_TRUE(client.put("k", "v"));

  Store& first_store = cluster.node(1);
  Store owner = std::move(first_store);
  first_store.stop();
  EXPECT_EQ(first_store.node_id(), 1u);
  EXPECT_TRUE(first_store.as({}).wait_ready(seconds{20}));
  Snapshot first_view = first_store.snapshot().value();
  const Snapshot view = std::move(first_view);
  EXPECT_EQ(outcome_of(first_view.get("k")), "bad_request");
  EXPECT_EQ(outcome_of(first_view.scan({})), "bad_request");
  EXPECT_EQ(value(view.get("k")), "v");
  owner = Store::open(options()).value();
  EXPECT_EQ(outcome_of(first_store.get("k")), "shutting_down");
  EXPECT_FALSE(first_store.status().not_ready.empty());

  Secret first_secret = "token";
  const Secret secret = std::move(first_secret);
  EXPECT_TRUE(first_secret.empty() && first_secret.reveal().empty());
}
// NOLINTEND(bugprone-use-after-move)

TEST_F(Ends, ASaga_FollowsItsStoreThroughAMove_AndEndsWithItsStop) {
  auto first = std::make_unique<Store>(Store::open(options()).value());
  std::promise<void> paused;
  const auto pay = [&paused](const SagaCall& call) {
    if (call.id == "quick") return SagaAnswer::done();
    paused.set_value();
    return SagaAnswer::again("not now");
  };
  const std::chrono::hours pause{1};
  Saga saga(*first, "order", {{"pay", pay}}, {.pause_min = pause, .pause_max = pause});
  Store moved = std::move(*first);
  first.reset();
  EXPECT_EQ(saga.run("quick").value().state, SagaState::kDone);

  auto slow = std::async(std::launch::async, [&] { return saga.run("slow"); });
  paused.get_future().wait();
  ASSERT_TRUE(eventually(moved, [&] { return saga.unfinished().value().at(0).attempts == 1; }));
  moved.stop();
  EXPECT_EQ(outcome_of(slow.get()), "shutting_down");
}

TEST_F(Ends, OfTheLeader_LeaveAClientItsWatchAndItsLock) {
  TestCluster cluster = TestCluster::start(3).value();
  Client client = Client::connect(cluster.client_endpoints()).value();
  Answers<EventBatch> told;
  Answers<Lock> rival;
  Lock lock = client.lock("name").value();
  const Watch watch = client.watch({.key = "k"}, told.callback()).value();
  client.async_lock("name", {}, rival.callback());
  ASSERT_TRUE(eventually(client, [&] { return client.inspect_lock("name").value().waiting == 1; }));
  cluster.stop(cluster.node(1).cluster().partitions.at(0).leader);
  ASSERT_TRUE(client.put("k", "v", {.fence = lock.fence()}));
  EXPECT_EQ(told.take(client).value().events.size(), 1u);
  EXPECT_EQ(outcome_of(lock.release()), "ok");
  EXPECT_GT(rival.take(client).value().token(), lock.token());
}

}  // namespace
}  // namespace cairn::kv
