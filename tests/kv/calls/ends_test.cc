// Handles, watches and locks when their Store or Client is moved, destroyed or loses its node.
#include <future>

#include "cairn/kv/client.h"
#include "cairn/kv/test_cluster.h"
#include "tests/kv/calls/support.h"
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
