// Machines that come back without their directory, and the lone stores that must not be stopped.
#include <algorithm>

#include "kv/offline/recover/recover.h"
#include "tests/kv/sim/member_story.h"

namespace cairn::kv::sim {
namespace {

struct ReinstallStory : MemberStory {
  explicit ReinstallStory(WorldOptions options) : MemberStory(std::move(options)) {
    world.allow_rival_leaders(true);
  }
  ReinstallStory(std::uint64_t seed, std::size_t nodes) : ReinstallStory(options(seed, nodes)) {}

  void wipe(NodeId id) {
    if (world.running(id)) world.crash(id, CrashKind::kProcess);
    world.wipe(id);
  }
  /// Leaves the node stopped, with a store that it has founded without peers.
  void run_alone(NodeId id) {
    wipe(id);
    world.list_members(id, {});
    world.set_address(id, "");
    ASSERT_TRUE(world.start(id) && put(id, "k0", "alone"));
    world.crash(id, CrashKind::kProcess);
    world.set_address(id, "127.0.0.1:" + std::to_string(9000 + id));
  }
  bool says(NodeId id, const std::string& words) {
    const auto holds = [&] {
      return world.running(id) &&
             std::ranges::any_of(world.node(id).not_ready_reasons(),
                                 [&](const std::string& why) { return why.contains(words); });
    };
    for (int look = 0; look < 100 && !holds(); ++look) world.run_for(milliseconds{100});
    return holds();
  }
  bool warns(NodeId id, const std::string& words) {
    return std::ranges::any_of(world.node(id).status().warnings,
                               [&](const NodeWarning& one) { return one.text.contains(words); });
  }
};

TEST(SimReinstall, MemberComesBackEmptyWithoutAList_Rejoins_AndIsWarnedOfTheList) {
  for (const NodeId id : {1u, 3u}) {
    ReinstallStory story(1, 3);
    ASSERT_TRUE(story.up());
    story.put_many(2, 0, 3);
    story.wipe(id);
    story.world.list_members(id, {});
    ASSERT_TRUE(story.world.start(id));
    EXPECT_NE(story.get(id, "k0"), "-");
    ASSERT_TRUE(story.ready() && story.settled(2));
    story.expect_all(id, 3);
    EXPECT_TRUE(story.warns(id, "it has no --cluster"));
    EXPECT_FALSE(story.warns(2, "it has no --cluster"));
  }
}

TEST(SimReinstall, NewNodeWithoutAList_TakesAFirstPut_UnlessItsOwnTimeoutIsTooShort) {
  ReinstallStory story(2, 2);
  story.world.list_members(1, {});
  ASSERT_TRUE(story.world.start(1));
  const auto hasty = story.world.put(1, "hasty", "", {.timeout = seconds{1}});
  EXPECT_TRUE(story.put(1, "k", "v"));
  ASSERT_TRUE(hasty->done() && !hasty->ok());
  EXPECT_EQ(hasty->answer->error().committed, Committed::kNo);
  EXPECT_EQ(story.get(1, "hasty"), "-");

  ASSERT_TRUE(story.world.stop(1) && story.world.start(1));
  EXPECT_TRUE(story.ready(seconds{1})) << "a later start does not wait";
}

TEST(SimReinstall, ListsThatNeedNoWait_OnlyItself_OrNodesThatAnswer) {
  ReinstallStory story(3, 2);
  story.world.list_members(1, {1});
  ASSERT_TRUE(story.world.start(1) && story.ready(seconds{1}) && story.put(1, "k", "v"));
  ASSERT_TRUE(story.world.stop(1) && story.world.start(2));
  story.world.list_members(1, {1, 2});
  ASSERT_TRUE(story.world.start(1));
  EXPECT_EQ(story.get(1, "k", {.timeout = seconds{1}}), "v");
  EXPECT_TRUE(story.ready() && story.settled(3));
}

TEST(SimReinstall, LoneStoreAtAMembersAddress_ServesNothing_UntilTheClusterLetsItGo) {
  ReinstallStory story(4, 3);
  ASSERT_TRUE(story.up());
  story.put_many(2, 0, 1);
  story.run_alone(1);
  story.world.list_members(1, {1, 2, 3});
  for (int start = 0; start < 2; ++start) {
    ASSERT_TRUE(story.world.start(1));
    EXPECT_EQ(story.get(1, "k0", {.consistency = Consistency::kEventual})[0], '?');
    ASSERT_TRUE(story.says(1, "with an empty directory")) << story.reasons();
    EXPECT_TRUE(story.says(1, cluster_text(story.world.node(2).record().cluster_id)));
    EXPECT_FALSE(story.finish(story.world.put(1, "k0", "lost")));
    story.world.run_for(seconds{5});
    story.world.crash(1, CrashKind::kPower);
    story.world.list_members(1, {});
  }
  story.change_for_sure(2, removing(1));
  ASSERT_TRUE(story.settled(3));
  story.world.run_for(seconds{6});
  ASSERT_TRUE(story.world.start(1));
  EXPECT_EQ(story.get(1, "k0"), "alone");
}

TEST(SimReinstall, LoneStoreAtAnotherAddress_LearnsItFromTheNodesOfItsList) {
  ReinstallStory story(5, 3);
  ASSERT_TRUE(story.up());
  story.run_alone(3);
  story.world.list_members(3, {1, 2, 3});
  story.world.set_address(3, "127.0.0.1:9503");
  ASSERT_TRUE(story.world.start(3));
  EXPECT_EQ(story.get(3, "k0")[0], '?');
  EXPECT_TRUE(story.says(3, "with an empty directory")) << story.reasons();
}

TEST(SimReinstall, TwoLoneStoresThatListEachOther_BothGoOn) {
  ReinstallStory story(6, 2);
  for (const NodeId id : {1u, 2u}) {
    story.run_alone(id);
    story.world.list_members(id, {1, 2});
  }
  ASSERT_TRUE(story.up());
  story.world.run_for(seconds{10});
  for (const NodeId id : {1u, 2u}) EXPECT_EQ(story.get(id, "k0"), "alone");
}

TEST(SimReinstall, MemberThatKnowsItsRemoval_StopsNobody) {
  ReinstallStory story(7, 2);
  ASSERT_TRUE(story.up());
  story.change_for_sure(1, removing(2));
  ASSERT_TRUE(story.says(2, "was removed"));
  story.run_alone(1);
  ASSERT_TRUE(story.world.start(1));
  story.world.run_for(seconds{10});
  EXPECT_EQ(story.get(1, "k0"), "alone");
}

TEST(SimReinstall, RecoveredNode_GoesOnWhileItsOldMembersCall) {
  ReinstallStory story(8, 3);
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 3);
  story.converge();
  ASSERT_TRUE(story.world.stop(3));
  ASSERT_TRUE(recover(story.world.disk(3), {"node"}, true));
  ASSERT_TRUE(story.world.start(3));
  story.world.run_for(seconds{10});
  story.expect_all(3, 3);
}

TEST(SimReinstall, CopyFromBeforeTheGrowth_IsRolledBack_AndRejoins) {
  for (const bool has_list : {false, true}) {
    ReinstallStory story(9, 3);
    story.run_alone(1);
    const auto copy = story.world.disk(1).image();
    story.world.list_members(1, {1, 2, 3});
    ASSERT_TRUE(story.up() && story.settled(4));
    story.put_many(1, 0, 3);
    story.world.crash(1, CrashKind::kProcess);
    story.world.disk(1).load(copy);
    if (!has_list) story.world.list_members(1, {});
    ASSERT_TRUE(story.world.start(1));
    EXPECT_TRUE(!has_list || story.get(1, "k0") != "alone");
    ASSERT_TRUE(story.says(1, "kvctl recover")) << story.reasons();
    ASSERT_TRUE(story.ready(seconds{30}));
    story.expect_all(1, 3);
  }
}

TEST(SimReinstall, MemberMissesAWholeReplacement_FormsAMajorityWithTheNewNode) {
  ReinstallStory story(11, 3);
  ASSERT_TRUE(story.up() && story.at_level());
  story.put_many(1, 0, 3);
  story.converge();
  story.world.crash(3, CrashKind::kProcess);
  ASSERT_TRUE(story.world.start(story.world.add_node()));
  MemberChange change = adding(4);
  change.remove = {1};
  story.change_for_sure(2, change);
  ASSERT_TRUE(story.settled(4));
  for (const NodeId id : {1u, 2u}) story.world.crash(id, CrashKind::kProcess);
  ASSERT_TRUE(story.world.start(3));
  story.put_many(3, 3, 6);
  story.expect_all(4, 6);
}

TEST(SimReinstall, NodeThatItsGroupsNeed_StartsEmptyForAMoment_AndServesAgainOnItsDirectory) {
  for (const std::size_t nodes : {2u, 3u}) {
    ReinstallStory story(Story::options(10, nodes, [](Options& options) {
      options.replicas = 2;
      options.partitions = 3;
    }));
    ASSERT_TRUE(story.up() && story.at_level());
    story.put_many(1, 0, 6);
    const NodeId id = story.other_than(story.world.leader(kMetadataGroup));
    story.world.crash(id, CrashKind::kProcess);
    const auto own = story.world.disk(id).image();
    story.wipe(id);
    ASSERT_TRUE(story.world.start(id));
    story.world.run_for(seconds{3});
    EXPECT_TRUE(story.says(id, "put back its directory")) << story.reasons();
    story.world.crash(id, CrashKind::kProcess);
    story.world.disk(id).load(own);
    ASSERT_TRUE(story.up());
    story.put_many(id, 6, 12);
    story.expect_all(id, 12);
  }
}

}  // namespace
}  // namespace cairn::kv::sim
