// What operators do to a running cluster, on purpose or not.
#include "tests/kv/sim/member_story.h"

namespace cairn::kv::sim {
namespace {

bool says(World& world, NodeId id, const std::string& words) {
  for (const std::string& reason : world.node(id).not_ready_reasons())
    if (reason.find(words) != std::string::npos) return true;
  return false;
}

TEST(SimOperator, NodeWithAnotherClustersDirectory_TheOthersStayReady_ItNamesBoth) {
  for (const std::uint64_t seed : seeds(3)) {
    Story other(seed + 100), story(seed);
    ASSERT_TRUE(other.up());
    ASSERT_TRUE(story.up());
    const std::string theirs = other.world.node(3).cluster().cluster_id;
    const std::string ours = story.world.node(1).cluster().cluster_id;
    ASSERT_NE(theirs, ours);
    // Any of them may stray: the lowest dials all others, the highest none.
    const NodeId stray = seed % 3 + 1;
    other.world.crash(stray, CrashKind::kPower);
    story.world.crash(stray, CrashKind::kPower);
    story.world.disk(stray).load(other.world.disk(stray).image());
    ASSERT_TRUE(story.world.start(stray));
    const NodeId one = stray % 3 + 1, two = one % 3 + 1;
    const auto both_ready = [&] {
      return story.world.node(one).not_ready_reasons().empty() &&
             story.world.node(two).not_ready_reasons().empty();
    };
    story.world.run_for(seconds{5});
    for (int i = 0; i < 20; ++i) {
      EXPECT_TRUE(both_ready()) << story.reasons();
      story.world.run_for(milliseconds{250});
    }
    EXPECT_TRUE(story.put(one, "k", "v"));
    EXPECT_TRUE(says(story.world, stray, theirs)) << story.reasons();
    EXPECT_TRUE(says(story.world, stray, ours)) << story.reasons();
    const std::string log = story.world.recent_log();
    EXPECT_NE(log.find("cluster " + theirs), std::string::npos) << log;
    story.world.crash(stray, CrashKind::kProcess);
    story.world.run_for(seconds{2});
    EXPECT_TRUE(both_ready()) << story.reasons();
  }
}

TEST(SimOperator, DirectoryRemovedUnderANode_ItLeadsAndVotesNoMore) {
  for (const std::uint64_t seed : seeds(3)) {
    Story story(seed);
    ASSERT_TRUE(story.up());
    const NodeId robbed = story.leader_up();
    story.world.allow_failure(robbed);
    ASSERT_TRUE(story.world.disk(robbed).remove("node/LOCK"));
    story.world.run_for(seconds{1});
    EXPECT_TRUE(says(story.world, robbed, "was removed")) << story.reasons();
    for (const auto& group : story.world.node(robbed).groups()) EXPECT_FALSE(group.leads);
    const NodeId next = story.leader_up();
    EXPECT_NE(next, robbed);
    EXPECT_TRUE(story.put_until_ok(next, "k", "v"));
  }
}

TEST(SimOperator, MoreReplicas_AreWantedAndCome) {
  for (const std::uint64_t seed : seeds(3)) {
    MemberStory story(seed, 5, [](Options& o) { o.partitions = 3; });
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 20);
    MemberChange request;
    request.replicas = 5;
    request.dry_run = true;
    const auto plan = story.change(2, request);
    ASSERT_TRUE(plan) << plan.error().message();
    EXPECT_EQ(plan->change, 0u);
    EXPECT_EQ(plan->groups.at(1).voters_before.size(), 3u);
    EXPECT_EQ(plan->groups.at(1).voters_after.size(), 5u);
    request.dry_run = false;
    const auto change = story.change(2, request);
    ASSERT_TRUE(change) << change.error().message();
    ASSERT_TRUE(story.settled(change->change + 1));
    for (std::uint32_t p = 0; p < 3; ++p) EXPECT_EQ(story.replicas(4, p).size(), 5u);
    EXPECT_EQ(story.world.node(3).cluster().replicas, 5u);
    EXPECT_EQ(story.change(2, request).error().code, Errc::kUnchanged);
    // Two may go now.
    story.world.crash(1, CrashKind::kProcess);
    story.world.crash(2, CrashKind::kProcess);
    EXPECT_TRUE(story.put_until_ok(3, "k1", "v"));
    ASSERT_TRUE(story.world.start(1));
    ASSERT_TRUE(story.world.start(2));
    ASSERT_TRUE(story.ready());
    request.replicas = 3;
    const auto fewer = story.change(3, request);
    ASSERT_TRUE(fewer) << fewer.error().message();
    ASSERT_TRUE(story.settled(fewer->change + 1));
    for (std::uint32_t p = 0; p < 3; ++p) {
      ClusterView view;
      const auto asked =
          story.finish(story.world.call<ClusterView>(1, [](Node& node, Callback<ClusterView> done) {
            node.ask(ClusterRequest{}, std::move(done));
          }));
      ASSERT_TRUE(asked);
      EXPECT_EQ(asked->partitions.at(p).replicas.size(), 3u);
    }
  }
}

/// Of five nodes two have no replica of the only partition.
TEST(SimOperator, NodeWithoutAReplica_TellsWhatTheLeaderKnows) {
  Story story(4, 5);
  ASSERT_TRUE(story.up());
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(story.put(1, "k" + std::to_string(i), "v"));
  story.world.run_for(seconds{2});
  const NodeId leader = story.leader_up();
  for (NodeId id = 1; id <= 5; ++id) {
    const auto view =
        story.finish(story.world.call<ClusterView>(id, [](Node& node, Callback<ClusterView> done) {
          node.ask(ClusterRequest{}, std::move(done));
        }));
    ASSERT_TRUE(view);
    const PartitionView& partition = view->partitions.at(0);
    EXPECT_EQ(partition.leader, leader) << "node " << id;
    EXPECT_GE(partition.applied, 5u) << "node " << id;
    EXPECT_GT(partition.term, 0u) << "node " << id;
    ASSERT_EQ(partition.replicas.size(), 3u) << "node " << id;
    for (const ReplicaView& replica : partition.replicas) {
      EXPECT_NE(replica.state, "unknown") << "node " << id;
      EXPECT_EQ(replica.match, partition.commit) << "node " << id;
    }
  }
  // Nobody leads: it says so, and says it soon.
  for (const NodeId id : story.world.node(1).ring("k").nodes)
    story.world.crash(id, CrashKind::kProcess);
  story.world.run_for(seconds{3});
  const NodeId left = story.world.running().front();
  const Time before = story.world.now();
  const auto view =
      story.finish(story.world.call<ClusterView>(left, [](Node& node, Callback<ClusterView> done) {
        node.ask(ClusterRequest{}, std::move(done));
      }));
  ASSERT_TRUE(view);
  EXPECT_EQ(view->partitions.at(0).leader, 0u);
  EXPECT_LT(story.world.now() - before, seconds{2});
}

/// It never came: nobody counts its vote, and it can be given up.
TEST(SimOperator, DeadNodeAdded_HasNoVoteInThePlanThatGivesItUp) {
  MemberStory story(5);
  ASSERT_TRUE(story.up());
  ASSERT_TRUE(story.change(1, adding(4)));
  story.world.run_for(seconds{3});
  MemberChange away = removing(4);
  away.dry_run = true;
  const auto plan = story.change(2, away);
  ASSERT_TRUE(plan) << plan.error().message();
  EXPECT_EQ(plan->failures_tolerated, 1);
  for (const GroupPlan& group : plan->groups)
    EXPECT_EQ(group.voters_before, (std::vector<std::uint64_t>{1, 2, 3}));
  const auto view = story.world.node(1).cluster();
  for (const ReplicaView& replica : view.partitions.at(0).replicas)
    EXPECT_TRUE(replica.node != 4 || replica.role != "voter");
}

}  // namespace
}  // namespace cairn::kv::sim
