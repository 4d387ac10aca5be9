// What a cluster says of its health is true, and a node that is unfit to lead gives way.
#include <gmock/gmock.h>

#include <algorithm>

#include "tests/kv/sim/member_story.h"

namespace cairn::kv::sim {
namespace {

using testing::HasSubstr;

double metric(Story& story, NodeId node, std::string_view name) {
  double sum = 0;
  for (const Sample& sample : story.world.node(node).metrics())
    if (sample.name == name) sum += sample.value;
  return sum;
}

std::string replica_state(Story& story, NodeId at, NodeId node) {
  const PartitionView partition = story.world.node(at).cluster().partitions.at(0);
  return std::ranges::find(partition.replicas, node, &ReplicaView::node)->state;
}

void keep_writing(Story& story, NodeId at, seconds span) {
  for (const Time end = story.world.now() + span; story.world.now() < end;) {
    ASSERT_TRUE(story.put(at, "k", "v"));
    story.world.run_for(milliseconds{5});
  }
}

TEST(SimHealth, FrozenFollowerOfAnIdleCluster_IsNoSpare_UntilItRunsAgain) {
  Story story(1);
  ASSERT_TRUE(story.up());
  story.world.run_for(seconds{15});
  const NodeId leader = story.leader_up();
  const NodeId frozen = story.other_than(leader);
  EXPECT_EQ(metric(story, leader, "cairn_failures_tolerated"), 1);
  story.world.pause(frozen, seconds{20});
  story.world.run_for(seconds{7});
  EXPECT_EQ(metric(story, leader, "cairn_failures_tolerated"), 0);
  EXPECT_EQ(metric(story, leader, "cairn_replicas_missing"), 1);
  EXPECT_EQ(story.world.node(leader).cluster().nodes.at(frozen - 1).state, "down");
  story.world.run_for(seconds{15});
  EXPECT_EQ(metric(story, story.leader_up(), "cairn_failures_tolerated"), 1);
}

TEST(SimHealth, FollowerWhoseDiskHangs_IsNoSpare_AndItsLagIsKnownUnderLoad) {
  Story story(2);
  ASSERT_TRUE(story.up());
  story.world.run_for(seconds{15});
  const NodeId leader = story.leader_up();
  const NodeId stalled = story.other_than(leader);
  story.world.hang_disk(stalled, seconds{40});
  keep_writing(story, leader, seconds{30});
  EXPECT_EQ(metric(story, leader, "cairn_failures_tolerated"), 0);
  EXPECT_EQ(story.world.node(leader).cluster().nodes.at(stalled - 1).state, "up");
  EXPECT_EQ(replica_state(story, leader, stalled), "stalled");
  EXPECT_NEAR(metric(story, leader, "replication_lag_seconds"), 30, 4);
  story.world.run_for(seconds{15});
  EXPECT_EQ(replica_state(story, leader, stalled), "follower");
}

TEST(SimHealth, FollowerWhoseDiskHangs_IsNoSpareForANewLeaderEither) {
  Story story(Story::options(2));
  ASSERT_TRUE(story.up());
  story.world.run_for(seconds{15});
  const NodeId leader = story.leader_up();
  const NodeId stalled = story.other_than(leader), next = 6 - leader - stalled;
  story.world.hang_disk(stalled, seconds{40});
  keep_writing(story, leader, seconds{1});
  story.world.run_for(seconds{1});
  ASSERT_TRUE(story.ask(leader, MoveLeaderRequest{.to = next}));
  story.world.run_for(seconds{1});
  EXPECT_EQ(metric(story, next, "cairn_failures_tolerated"), 0);
  EXPECT_EQ(metric(story, next, "cairn_problems"), 1) << "one more failure would stop it";
}

TEST(SimHealth, NodeThatIsCutOff_SaysThatItMayBeTheOne) {
  Story story(3);
  ASSERT_TRUE(story.up());
  story.world.isolate(3);
  story.world.run_for(seconds{7});
  const NodeStatus status = story.world.node(3).status();
  ASSERT_EQ(status.warnings.size(), 1u);
  EXPECT_THAT(status.warnings[0].text, HasSubstr("1 of 3 nodes, and may be the one"));
  EXPECT_EQ(metric(story, 3, "cairn_warnings"), 1);
  EXPECT_EQ(metric(story, 1, "cairn_warnings"), 0);
}

class SimFitness : public testing::Test {
 protected:
  void SetUp() override {
    for (NodeId id = 1; id <= 3; ++id) story_.world.set_disk_size(id, kAmple);
    ASSERT_TRUE(story_.up());
    story_.world.run_for(seconds{15});
  }
  /// Leaves less than the reserve free, but enough for the log to go on.
  void nearly_fill(NodeId id) {
    story_.world.set_disk_size(id, story_.world.disk(id).used_bytes() * 21 / 20);
  }

  static constexpr std::uint64_t kAmple = 1ull << 32;
  Story story_{4, 3, [](Options& options) { options.segment_bytes = 1u << 20; }};
};

TEST_F(SimFitness, LeaderWhoseDiskIsNearlyFull_GivesWay_AndLeadsAgainOnceItHasRoom) {
  const NodeId full = story_.leader_up();
  nearly_fill(full);
  story_.world.run_for(seconds{2});
  ASSERT_TRUE(story_.world.node(full).status().disk.full);
  const NodeId next = story_.leader_up();
  EXPECT_NE(next, full);
  keep_writing(story_, next, seconds{1});
  story_.world.run_for(seconds{30});
  EXPECT_EQ(story_.world.leader(), next);
  story_.world.set_disk_size(full, kAmple);
  EXPECT_TRUE(story_.world.run_until([&] { return story_.world.leader() == full; }, seconds{30}));
}

TEST_F(SimFitness, SizeOfTheLog_IsThatOfItsFiles) {
  wal::MemoryFileSystem& disk = story_.world.disk(1);
  const std::vector<std::string> names = disk.list("node/wal").value();
  std::uint64_t bytes = 0;
  for (const std::string& name : names) bytes += disk.file_size("node/wal/" + name).value();
  EXPECT_EQ(story_.world.node(1).status().disk.log_bytes, bytes);
}

TEST_F(SimFitness, AllDisksAreNearlyFull_TheLeadershipStays) {
  for (NodeId id = 1; id <= 3; ++id) nearly_fill(id);
  story_.world.run_for(seconds{2});
  const double changes = metric(story_, 1, "cairn_leader_changes_total");
  story_.world.run_for(seconds{30});
  EXPECT_EQ(metric(story_, 1, "cairn_disk_full"), 1);
  EXPECT_EQ(metric(story_, 1, "cairn_leader_changes_total"), changes);
}

TEST(SimHealth, LearnerThatLosesItsLeader_IsNotReady_UntilThereIsOneAgain) {
  for (const seconds idle : {seconds{0}, seconds{5}}) {  // An idle group stops its timers.
    MemberStory story(1);
    World& world = story.world;
    ASSERT_TRUE(story.up());
    const NodeId learner = world.add_node();
    MemberChange change = adding(learner);
    change.add.front().learner = true;
    story.change_for_sure(1, change);
    ASSERT_TRUE(story.up() && story.settled(3) && story.put(learner, "k", "v"));
    world.run_for(idle);

    const NodeId leader = story.leader_up();
    world.crash(leader, CrashKind::kProcess);
    world.crash(story.other_than(leader), CrashKind::kProcess);
    world.run_for(seconds{2});
    EXPECT_THAT(world.node(learner).not_ready_reasons(),
                testing::Contains("partition 0 has no leader"));
    EXPECT_EQ(metric(story, learner, "cairn_has_leader"), 0);
    EXPECT_TRUE(story.up());
  }
}

TEST(SimHealth, ReplicaThatItsGroupHasLeftBehind_DoesNotMakeItsNodeUnready) {
  MemberStory story(Story::options(1));
  World& world = story.world;
  ASSERT_TRUE(story.up() && story.at_level() && story.put(1, "k", "v"));
  const std::vector<NodeId> wanted = world.node(1).cluster().partitions.at(0).wanted;
  const NodeId staying = wanted.front(), left = wanted.back();
  world.isolate(left);
  story.change_for_sure(staying, {.replicas = 2});
  ASSERT_TRUE(world.run_until(
      [&] {
        return world.leader() != left && world.leader() != 0 &&
               story.replicas(world.leader()).size() == 2;
      },
      seconds{10}));
  // The replica is retired only when the group is complete, and that now waits for a dead node.
  MemberChange change = adding(99);
  change.add.front().learner = true;
  story.change_for_sure(staying, change);
  world.run_for(seconds{1});
  world.rejoin(left);
  world.run_for(seconds{5});

  ASSERT_EQ(world.node(left).groups().size(), 2u);
  EXPECT_EQ(story.get(left, "k"), "v");
  EXPECT_THAT(world.node(left).not_ready_reasons(), testing::IsEmpty());
  EXPECT_EQ(metric(story, left, "cairn_has_leader"), 1);
  EXPECT_EQ(world.node(left).ring("k").leader, world.leader());

  world.crash(staying, CrashKind::kProcess);
  world.crash(wanted.at(1), CrashKind::kProcess);
  world.run_for(seconds{2});
  EXPECT_THAT(world.node(left).not_ready_reasons(), testing::Contains("partition 0 has no leader"));
}

}  // namespace
}  // namespace cairn::kv::sim
