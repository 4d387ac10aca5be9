// What a program sees while it changes the members, and when its own node is removed.
#include "cairn/kv/sim/cluster.h"
#include "cairn/kv/test_cluster.h"
#include "tests/kv/key_value/support.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

/// Node 4 is never started, so this change cannot end.
const MemberChange kEndlessChange{.add = {{4, "127.0.0.1:9"}}, .remove = {3}};

sim::Cluster replicated_cluster(std::size_t nodes, std::uint32_t partitions = 1) {
  sim::Cluster cluster(
      1, {.nodes = nodes, .adjust = [=](Options& options) { options.partitions = partitions; }});
  EXPECT_TRUE(cluster.start());
  EXPECT_EQ(outcome_of(cluster.node(1).wait_for_replicas(nodes)), "ok");
  return cluster;
}

template <class T>
bool says_removed(const Result<T>& result) {
  return !result && !result.error().retryable() && result.error().reason == ErrorReason::kRemoved;
}

TEST(ChangeOfMembers, Wait_CoversTheChangeJustMade) {
  for (const std::uint64_t node : {1, 2}) {
    sim::Cluster cluster = replicated_cluster(3);
    ASSERT_TRUE(cluster.node(node).change_members(kEndlessChange));
    EXPECT_EQ(outcome_of(cluster.node(node).wait_for_replicas(3, 2s)), "timeout") << node;
  }
}

TEST(ChangeOfMembers, Wait_NeedsALeader) {
  for (const std::uint64_t stays : {1, 2}) {
    sim::Cluster cluster = replicated_cluster(2);
    cluster.stop(3 - stays);
    cluster.run_for(1s);
    const Result<void> waited = cluster.node(stays).wait_for_replicas(1);
    ASSERT_EQ(outcome_of(waited), "timeout") << stays;
    EXPECT_TRUE(waited.error().detail.contains("has no leader")) << waited.error();
  }
}

TEST(ChangeOfMembers, MemberThatLeavesAndWaits_IsNeededNoMore) {
  for (const std::uint64_t goes : {1, 2}) {
    sim::Cluster cluster = replicated_cluster(2);
    ASSERT_TRUE(cluster.node(goes).change_members({.remove = {goes}}));
    EXPECT_EQ(outcome_of(cluster.node(goes).wait_for_replicas(1)), "ok");
    cluster.isolate(goes);
    EXPECT_EQ(outcome_of(cluster.put(3 - goes, "k", "v")), "ok") << goes;
  }
}

TEST(ChangeOfMembers, NodesThatLeave_AndAreStoppedAtOnce_LetTheChangeFinish) {
  for (const std::uint64_t nodes : {2, 3}) {
    for (std::uint64_t stays = 1; stays <= nodes; ++stays) {
      sim::Cluster cluster = replicated_cluster(nodes, 4);
      MemberChange change;
      for (std::uint64_t id = 1; id <= nodes; ++id)
        if (id != stays) change.remove.push_back(id);
      ASSERT_TRUE(cluster.node(1).change_members(change));
      for (const std::uint64_t id : change.remove) cluster.stop(id);
      EXPECT_EQ(outcome_of(cluster.node(stays).wait_for_replicas(1)), "ok") << stays;
      EXPECT_EQ(outcome_of(cluster.put(stays, "k", "v")), "ok") << stays << " of " << nodes;
      EXPECT_TRUE(cluster.failures().empty());
    }
  }
}

TEST(ChangeOfMembers, StopOfALeavingNode_DoesNotWaitForAChangeThatCannotEnd) {
  sim::Cluster cluster = replicated_cluster(3);
  ASSERT_TRUE(cluster.node(1).change_members(kEndlessChange));
  const auto begun = cluster.now();
  cluster.stop(3);
  EXPECT_LT(cluster.now() - begun, 3s);
  EXPECT_TRUE(cluster.recent_log().contains("stops before its removal is done"));
}

TEST(RemovedMember, EndsEveryWait) {
  for (const std::uint32_t partitions : {1, 4}) {
    sim::Cluster cluster = replicated_cluster(3, partitions);
    KeyValue& kv = cluster.node(1);
    Answers<EventBatch> batches;
    Answers<Lock> locks;
    const Watch with_callback = kv.watch({.prefix = "app/"}, batches.callback()).value();
    Watch plain = kv.watch({.prefix = "app/"}).value();
    Follower follower =
        kv.follow({.prefix = "app/"}, {.reset = [] {}, .apply = [](const EventBatch&) {}}).value();
    ASSERT_TRUE(follower.sync());
    const Lock held = cluster.node(2).lock("task", {.ttl = 1h}).value();
    kv.async_lock("task", {}, locks.callback());
    cluster.run_for(1s);

    ASSERT_TRUE(cluster.node(2).change_members({.remove = {1}}));
    cluster.run_for(4s);
    EXPECT_TRUE(says_removed(follower.status()));
    EXPECT_TRUE(says_removed(batches.take(kv)));
    EXPECT_TRUE(says_removed(locks.take(kv)));
    EXPECT_TRUE(says_removed(plain.next({.wait = 1min})));
    EXPECT_TRUE(says_removed(kv.get("k")));
    cluster.run_for(5s);  // The members drop their links to it.
    EXPECT_TRUE(says_removed(kv.wait_for_replicas(2, 1min)));
  }
}

TEST(RemovedMember, IsNotAwaitedUntilItIsReady) {
  auto cluster = TestCluster::start(2, [](Options& o) { o.storage = Storage::kMemory; }).value();
  ASSERT_TRUE(cluster.node(2).change_members({.remove = {2}}));
  ASSERT_EQ(outcome_of(cluster.node(2).wait_for_replicas(1, 20s)), "ok");
  EXPECT_TRUE(says_removed(cluster.node(2).wait_ready(5s)));
}

}  // namespace
}  // namespace cairn::kv
