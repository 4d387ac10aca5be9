// Stories of feature levels. A node that offers less than the newest plays an older build.
#include <gmock/gmock.h>

#include "kv/command/codec/limits.h"
#include "tests/kv/sim/member_story.h"

namespace cairn::kv::sim {
namespace {

using testing::HasSubstr;

class UpgradeStory : public MemberStory {
 public:
  using MemberStory::MemberStory;

  bool up_at(FeatureLevel level) {
    for (NodeId id = 1; id <= world.nodes(); ++id) world.offer_level(id, level);
    return up();
  }
  void restart_at(NodeId id, FeatureLevel level) {
    EXPECT_TRUE(world.stop(id));
    world.offer_level(id, level);
    EXPECT_TRUE(world.start(id));
    world.run_for(seconds{3});
  }
  std::uint32_t level(NodeId id) { return world.node(id).status().feature_level; }
  /// Makes a write of level 11, and returns "ok" or the error's message.
  std::string new_write(NodeId at) {
    const auto result = finish(world.put(at, "new", "v", {.keep_ttl = true}));
    return result ? "ok" : result.error().message();
  }
};

TEST(SimUpgrade, LevelRisesWithTheLastMember_AndUntilThenNodesMayGoBack) {
  UpgradeStory story(1, 3, [](Options& options) { options.partitions = 2; });
  ASSERT_TRUE(story.up_at(kTenthLevel));
  story.restart_at(1, kNewestLevel);
  story.restart_at(2, kNewestLevel);
  for (const NodeId id : story.world.running()) {
    EXPECT_THAT(story.new_write(id), HasSubstr("node 3 offers 10"));
    EXPECT_EQ(story.level(id), kTenthLevel);
  }
  story.restart_at(1, kTenthLevel);
  story.restart_at(3, kNewestLevel);
  EXPECT_THAT(story.new_write(3), HasSubstr("node 1 offers 10"));
  story.restart_at(1, kNewestLevel);
  for (raft::GroupId group = 0; group <= 2; ++group)
    EXPECT_EQ(story.world.node(1).engine()->level(group), kNewestLevel);
  for (const NodeId id : story.world.running()) EXPECT_EQ(story.new_write(id), "ok");
  ASSERT_TRUE(story.world.stop(3));
  EXPECT_EQ(story.new_write(1), "ok") << "a level that is in force needs only a majority";
}

TEST(SimUpgrade, MemberThatIsAway_HoldsTheLevel_UntilItIsRemoved) {
  UpgradeStory story(2);
  ASSERT_TRUE(story.up_at(kTenthLevel));
  story.restart_at(1, kNewestLevel);
  story.restart_at(3, kNewestLevel);
  ASSERT_TRUE(story.world.stop(3));
  story.restart_at(2, kNewestLevel);
  for (const NodeId id : story.world.running())
    EXPECT_THAT(story.new_write(id), HasSubstr("node 3 is not connected"));
  story.change_for_sure(1, removing(3));
  ASSERT_TRUE(story.settled(3));
  EXPECT_EQ(story.new_write(1), "ok");
}

TEST(SimUpgrade, OlderBuild_DoesNotStartOnNewerData_AndLeavesThemWhole) {
  UpgradeStory story(3, 1);
  ASSERT_TRUE(story.up_at(kNewestLevel));
  EXPECT_EQ(story.new_write(1), "ok") << "a new store does not wait for its first upkeep";
  const auto swap_among = [&](std::size_t listed) {
    const RevisionSet any{std::vector<Revision>(listed, 1), true};
    return story.finish(story.world.put(1, "new", "v", {.require_revision_in = any}));
  };
  EXPECT_TRUE(swap_among(kCommandRevisionsMax));
  EXPECT_EQ(swap_among(kCommandRevisionsMax + 1).error().code, Errc::kBadRequest);
  ASSERT_TRUE(story.world.stop(1));
  story.world.offer_level(1, kTenthLevel);
  EXPECT_EQ(story.world.start(1).error().code, Errc::kNewerFormat);
  ASSERT_TRUE(story.up_at(kNewestLevel));
  EXPECT_EQ(story.get(1, "new"), "v");
}

TEST(SimUpgrade, OlderNodeThatJoins_IsRefused_UntilItIsUpgraded) {
  UpgradeStory story(4, 3, [](Options& options) { options.replicas = 5; });
  ASSERT_TRUE(story.up_at(kNewestLevel));
  story.world.run_for(seconds{1});
  const NodeId late = story.world.add_node();
  story.world.offer_level(late, kTenthLevel);
  ASSERT_TRUE(story.world.start(late));
  story.change_for_sure(1, adding(late));
  story.world.run_for(seconds{3});
  EXPECT_THAT(story.world.recent_log(), HasSubstr("refuses node 4: it offers feature level 10"));
  EXPECT_THAT(story.world.recent_log(), HasSubstr("no common protocol version or feature level"));
  EXPECT_EQ(story.new_write(1), "ok");
  story.restart_at(late, kNewestLevel);
  ASSERT_TRUE(story.settled(3));
  EXPECT_EQ(story.level(late), kNewestLevel);
  EXPECT_EQ(story.get(late, "new"), "v");
}

TEST(SimUpgrade, NodeBesideOlderPeers_ChangesNothing_EvenWhereItIsTheOnlyReplica) {
  for (const std::uint32_t replicas : {3U, 1U}) {
    UpgradeStory story(5, 3, [replicas](Options& options) {
      options.partitions = 3;
      options.replicas = replicas;
    });
    ASSERT_TRUE(story.up_at(kNinthLevel) && story.at_level(kNinthLevel) && story.put(1, "k", "v"));
    for (NodeId id = 1; id <= 3; ++id) {
      story.restart_at(id, kNewestLevel);
      EXPECT_THAT(story.world.recent_log(), HasSubstr("or roll to 0.9.0 first"));
      EXPECT_FALSE(story.finish(story.world.put(id, "k", "w")));
      EXPECT_EQ(story.level(id), kNinthLevel);
      story.restart_at(id, kNinthLevel);
      EXPECT_EQ(story.get(id, "k"), "v");
    }
  }
}

TEST(SimUpgrade, AfterAFullStop_AMajorityServesAtLevel10_AndTheLastMemberRaisesIt) {
  UpgradeStory story(6, 3, [](Options& options) { options.partitions = 2; });
  ASSERT_TRUE(story.up_at(kFirstLevel) && story.put(1, "k", "v"));
  for (NodeId id = 1; id <= 3; ++id) {
    ASSERT_TRUE(story.world.stop(id));
    story.world.offer_level(id, kNewestLevel);
  }
  ASSERT_TRUE(story.world.start(1) && story.world.start(2) && story.ready());
  for (raft::GroupId group = 0; group <= 2; ++group)
    EXPECT_EQ(story.world.node(2).engine()->level(group), kTenthLevel);
  EXPECT_EQ(story.ask(1, Txn{.then = {TxnOp::list("")}}).value().results.at(0).items.size(), 1U);
  EXPECT_THAT(story.new_write(1), HasSubstr("node 3 is not connected"));
  ASSERT_TRUE(story.up() && story.at_level());
}

}  // namespace
}  // namespace cairn::kv::sim
