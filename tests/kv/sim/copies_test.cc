// Disks that go back to a snapshot, addresses that change, and options and clocks that mislead.
#include <algorithm>
#include <array>
#include <cerrno>

#include "kv/cluster/identity/identity.h"
#include "kv/cluster/identity/markers.h"
#include "kv/offline/addresses.h"
#include "kv/offline/recover/recover.h"
#include "tests/kv/sim/damage_story.h"

namespace cairn::kv::sim {
namespace {

struct CopyStory : DamageStory {
  using DamageStory::DamageStory;

  void go_back(NodeId id, const wal::MemoryFileSystem::Image& snapshot) {
    world.crash(id, CrashKind::kProcess);
    world.disk(id).load(snapshot);
    ASSERT_TRUE(world.start(id));
  }
  bool says(NodeId id, const std::string& words) {
    const auto holds = [&] {
      return world.running(id) &&
             std::ranges::any_of(world.node(id).not_ready_reasons(),
                                 [&](const std::string& reason) {
                                   return reason.find(words) != std::string::npos;
                                 });
    };
    for (int look = 0; look < 100 && !holds(); ++look) world.run_for(milliseconds{100});
    return holds();
  }
  std::string warnings(NodeId id) {
    std::string all;
    for (const NodeWarning& warning : world.node(id).status().warnings) all += warning.text;
    return all;
  }
  bool change(const MemberChange& change) {
    const auto ask = [change](Node& node, Callback<MemberPlan> done) {
      node.change_members(change, std::move(done));
    };
    return finish(world.call<MemberPlan>(1, ask)).has_value();
  }
};

TEST(SimCopies, RolledBackWhileAnotherIsBehind_NeitherVotesNorServes_AndLosesNothing) {
  for (const bool was_leader : {false, true}) {
    CopyStory story(3);
    ASSERT_TRUE(story.up());
    const NodeId leader = story.leader_up();
    const NodeId behind = leader % 3 + 1, follower = behind % 3 + 1;
    const NodeId back = was_leader ? leader : follower, witness = was_leader ? follower : leader;
    const auto snapshot = story.world.disk(back).image();
    story.world.crash(behind, CrashKind::kProcess);
    story.put_many(leader, 0, 5);
    story.go_back(back, snapshot);
    ASSERT_TRUE(story.says(back, "kvctl recover")) << story.reasons();
    story.world.run_for(seconds{15});
    EXPECT_FALSE(story.set_aside(back)) << "the others have no majority";

    story.world.crash(witness, CrashKind::kProcess);
    story.world.crash(back, CrashKind::kPower);
    ASSERT_TRUE(story.world.start(back) && story.world.start(behind));
    story.world.run_for(seconds{10});
    EXPECT_EQ(story.world.leader(), 0u);
    EXPECT_EQ(story.get(back, "k0", {.consistency = Consistency::kEventual})[0], '?');
    ASSERT_TRUE(story.world.start(witness));
    story.back_with_all(back, 5);
  }
}

TEST(SimCopies, RolledBackAndRestartedOften_LearnsItFromTheLeadersHeartbeat_IfItsHelloCannotTell) {
  CopyStory story(4);
  ASSERT_TRUE(story.up());
  const NodeId leader = story.leader_up(), back = leader % 3 + 1;
  const auto snapshot = story.world.disk(back).durable_image();
  story.put_many(leader, 0, 5);
  story.converge();
  story.world.isolate(back);
  story.go_back(back, snapshot);
  for (int start = 0; start < 40; ++start) {  // Each makes its log look one batch longer.
    story.world.crash(back, CrashKind::kLoseUnsynced);
    ASSERT_TRUE(story.world.disk(back).remove("node/recovered-batches"));
    ASSERT_TRUE(story.world.start(back));
  }
  story.world.rejoin(back);
  story.back_with_all(back, 5);
  EXPECT_NE(story.note(back).find("that it has acknowledged"), std::string::npos);
}

TEST(SimCopies, RolledBackAndRestartedOften_LearnsItFromAFollower) {
  for (const bool starts_count : {true, false}) {
    CopyStory story(10);
    ASSERT_TRUE(story.up());
    const NodeId back = story.leader_up();
    wal::MemoryFileSystem& disk = story.world.disk(back);
    const auto snapshot = disk.durable_image();
    story.put_many(back, 0, 5);
    story.converge();
    story.world.crash(back % 3 + 1, CrashKind::kProcess);
    story.world.isolate(back);
    story.go_back(back, snapshot);
    for (int start = 0; start < 40; ++start) {
      story.world.crash(back, CrashKind::kLoseUnsynced);
      const std::string nonce = std::to_string(Identity::look(disk, "node").value().nonce());
      // The marker makes it look as if the process had ended just after it opened its log.
      ASSERT_TRUE(starts_count || write_marker(disk, "node", Marker::kUnannouncedBoot, nonce));
      ASSERT_TRUE(story.world.start(back));
    }
    story.world.rejoin(back);
    EXPECT_TRUE(story.says(back, "knows a newer state")) << story.reasons();
    EXPECT_EQ(story.world.leader(), 0u);
  }
}

TEST(SimCopies, OnlyASuspendedPeerKnowsOfARollback_ItTellsTheNode_WhoeverDials) {
  for (const NodeId knower : {1u, 2u}) {
    CopyStory story(16);
    World& world = story.world;
    const NodeId back = story.other_than(knower), third = 3;
    const auto meet_anew = [&](NodeId id) {
      world.crash(id, CrashKind::kProcess);
      ASSERT_TRUE(world.start(id) && story.ready());
      story.put_many(id, 0, 3);
    };
    ASSERT_TRUE(story.up());
    const auto of_back = world.disk(back).image();
    world.crash(third, CrashKind::kProcess);
    meet_anew(back);
    const auto of_knower = world.disk(knower).image();
    world.crash(back, CrashKind::kProcess);
    ASSERT_TRUE(world.start(third));
    meet_anew(knower);
    story.go_back(knower, of_knower);
    ASSERT_TRUE(story.says(knower, "neither votes nor serves")) << story.reasons();

    world.crash(third, CrashKind::kProcess);
    story.go_back(back, of_back);
    EXPECT_TRUE(story.says(back, "node " + std::to_string(knower) + " knows a newer state"))
        << story.reasons();
    ASSERT_TRUE(world.start(third));
    world.run_for(seconds{10});
    EXPECT_EQ(world.leader(), 0u);
    EXPECT_FALSE(story.set_aside(knower) || story.set_aside(back));
  }
}

TEST(SimCopies, StartsFailMoreOftenThanPeersLookBack_TheMemberComesBackAsItWas) {
  bool is_mistaken = false;
  CopyStory story(15, 2, [&is_mistaken](Options& options) {
    if (is_mistaken) options.partitions = 7;
  });
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 3);
  story.world.crash(2, CrashKind::kProcess);
  is_mistaken = true;
  for (std::size_t start = 0; start <= kBootsKept; ++start) ASSERT_FALSE(story.world.start(2));
  is_mistaken = false;
  ASSERT_TRUE(story.up()) << story.reasons();
  EXPECT_EQ(story.member(2), 2u);
  story.expect_all(2, 3);
}

TEST(SimCopies, StartsThatMeetNoPeer_NeverCount_WhateverEndsThem) {
  bool has_other_address = false;
  CopyStory story(17, 2, [&has_other_address](Options& options) {
    if (has_other_address) options.peer = "127.0.0.1:9999";  // The node suspends itself there.
  });
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 3);
  story.world.crash(2, CrashKind::kProcess);
  ASSERT_TRUE(story.world.stop(1));
  const std::uint64_t met = Identity::look(story.world.disk(2), "node").value().boot();
  const std::array ends{CrashKind::kProcess, CrashKind::kPower, CrashKind::kLoseUnsynced};
  for (std::size_t start = 0; start <= kBootsKept; ++start) {
    has_other_address = start % 7 == 0;
    ASSERT_TRUE(story.world.start(2));
    if (start % 50 == 1) story.world.run_for(seconds{1});
    if (start % 4 == 3)
      ASSERT_TRUE(story.world.stop(2));
    else
      story.world.crash(2, ends.at(start % 4));
    ASSERT_EQ(Identity::look(story.world.disk(2), "node").value().boot(), met + 1) << start;
  }
  has_other_address = false;
  ASSERT_TRUE(story.up()) << story.reasons();
  EXPECT_EQ(story.member(2), 2u);
  story.expect_all(2, 3);
}

TEST(SimCopies, RolledBackToBeforeItsFirstHello_IsFoundOut) {
  CopyStory story(18, 2);
  ASSERT_TRUE(story.up());
  ASSERT_TRUE(story.world.stop(1) && story.world.stop(2) && story.world.start(2));
  const auto snapshot = story.world.disk(2).image();
  ASSERT_TRUE(story.world.start(1) && story.ready());
  story.put_many(1, 0, 3);
  ASSERT_TRUE(story.world.stop(1));  // It forgets what node 2 has acknowledged.
  story.go_back(2, snapshot);
  ASSERT_TRUE(story.world.start(1));
  EXPECT_TRUE(story.says(2, "knows a newer state")) << story.reasons();
}

TEST(SimCopies, VerdictOnAFullDisk_HoldsAtTheNextStart) {
  CopyStory story(11);
  ASSERT_TRUE(story.up());
  const NodeId leader = story.leader_up(), back = leader % 3 + 1;
  const auto snapshot = story.world.disk(back).image();
  story.put_many(leader, 0, 5);
  story.converge();
  story.world.crash(back % 3 + 1, CrashKind::kProcess);
  story.world.isolate(back);
  story.go_back(back, snapshot);
  story.world.run_for(seconds{1});
  story.world.disk(back).fail(wal::MemoryFileSystem::Call::kWrite, 1, ENOSPC);
  story.world.rejoin(back);
  ASSERT_TRUE(story.says(back, "it has found that disks were rolled back")) << story.reasons();
  story.world.crash(leader, CrashKind::kProcess);
  story.world.crash(back, CrashKind::kLoseUnsynced);
  ASSERT_TRUE(story.world.start(back));
  EXPECT_TRUE(story.says(back, "neither votes nor serves")) << story.reasons();
}

TEST(SimCopies, SuspendedAndLeftOutOfARecovery_SetsItsDataAside_AndCanBeAdded) {
  CopyStory story(12, 2);
  ASSERT_TRUE(story.up());
  const auto snapshot = story.world.disk(2).image();
  story.put_many(1, 0, 5);
  story.converge();
  story.go_back(2, snapshot);
  ASSERT_TRUE(story.says(2, "kvctl recover")) << story.reasons();
  ASSERT_TRUE(story.world.stop(1));
  ASSERT_TRUE(recover(story.world.disk(1), {"node"}, true));
  story.world.forget_leaders();
  ASSERT_TRUE(story.world.start(1));
  ASSERT_TRUE(story.says(2, "kvctl member add 2=")) << story.reasons();
  EXPECT_NE(story.note(2).find("was recovered without"), std::string::npos);
  ASSERT_TRUE(story.change({.add = {{2, "127.0.0.1:9002"}}}));
  ASSERT_TRUE(story.ready(seconds{30}));
  story.expect_all(2, 5);
}

TEST(SimCopies, ClonesAreUpdatedOneByOne_TheOthersStaySuspended) {
  CopyStory story(13);
  ASSERT_TRUE(story.up());
  story.world.allow_rival_leaders(true);
  const std::vector<Member> staging{
      {1, "127.0.0.1:9501"}, {2, "127.0.0.1:9502"}, {3, "127.0.0.1:9503"}};
  for (const Member& member : staging)
    ASSERT_TRUE(
        story.world.start(story.world.add_clone(member.id, member.peer, member.peer, staging)));
  for (const NodeId clone : {6u, 5u, 4u}) {  // The first two commit their addresses.
    EXPECT_TRUE(story.says(clone, "separate cluster")) << story.reasons();
    story.world.crash(clone, CrashKind::kProcess);
    ASSERT_TRUE(change_addresses(story.world.disk(clone), {"node"}, staging));
    ASSERT_TRUE(story.world.start(clone));
    story.world.run_for(seconds{5});
  }
  EXPECT_TRUE(story.ready());
}

TEST(SimCopies, MajorityRolledBackUnseen_TheThirdDoesNotServeItsOwnLog_AndKeepsItInQuarantine) {
  CopyStory story(5);
  ASSERT_TRUE(story.up());
  const auto one = story.world.disk(1).image(), two = story.world.disk(2).image();
  story.put_many(1, 0, 5);
  story.converge();
  story.world.crash(3, CrashKind::kProcess);
  story.world.crash(2, CrashKind::kProcess);
  story.go_back(1, one);
  story.go_back(2, two);
  ASSERT_TRUE(story.ready());
  ASSERT_TRUE(story.world.start(3));
  EXPECT_NE(story.get(3, "k4"), "value-4");
  story.back_with_all(3, 0);
  EXPECT_NE(story.note(3).find("committed here"), std::string::npos);
}

TEST(SimCopies, MajorityRolledBackUnseen_RepeatsATerm_ItsLeaderFindsThatOut) {
  CopyStory story(5);
  story.world.allow_rival_leaders(true);
  ASSERT_TRUE(story.up() && story.at_level());
  story.converge();
  const auto one = story.world.disk(1).image(), two = story.world.disk(2).image();
  ASSERT_TRUE(story.ask(1, MoveLeaderRequest{.to = story.other_than(story.leader_up())}));
  story.put_many(1, 0, 5);
  story.converge();
  ASSERT_TRUE(story.world.stop(3));
  story.world.crash(2, CrashKind::kProcess);
  story.go_back(1, one);
  story.go_back(2, two);
  ASSERT_TRUE(story.ready());
  const NodeId second = story.leader_up();
  ASSERT_TRUE(story.world.start(3));
  EXPECT_TRUE(story.says(second, "without entries that are committed at node 3")) << story.states();
}

TEST(SimCopies, PodsWhoseNamesStay_ServeAtNewAddresses_WithoutAnOperator) {
  int pod = 0;
  CopyStory story(6, 3, [&pod](Options& options) {
    if (pod != 0) options.peer = "127.0.0." + std::to_string(pod) + ":9001";
  });
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 3);
  pod = 1;
  for (const std::vector<NodeId>& restarted : {std::vector<NodeId>{1}, {3}, {1, 2, 3}}) {
    ++pod;
    for (const NodeId id : restarted) story.world.crash(id, CrashKind::kPower);
    ASSERT_TRUE(story.up());
    story.expect_all(restarted.front(), 3);
  }
  for (NodeId id = 1; id <= 3; ++id) EXPECT_EQ(story.member(id), id);
}

/// Nodes that are started without a list found a cluster each.
void without_list(Options& options) {
  options.cluster.clear();
}

TEST(SimCopies, ListGivenToANodeThatRanAlone_IsReported_UnlessItIsOnlyOutOfDate) {
  bool listed = false;
  CopyStory story(7, 2, [&listed](Options& options) {
    if (!listed) without_list(options);
  });
  ASSERT_TRUE(story.world.start(1) && story.ready());
  listed = true;
  ASSERT_TRUE(story.restart(1));
  EXPECT_NE(story.warnings(1).find("kvctl member add 2=127.0.0.1:9002"), std::string::npos);
  EXPECT_NE(story.world.recent_log().find("--cluster is not in effect"), std::string::npos);

  ASSERT_TRUE(story.world.start(2));
  ASSERT_TRUE(story.change({.add = {{2, "127.0.0.1:9002"}}}));
  ASSERT_TRUE(story.settled(1, 3));
  ASSERT_TRUE(story.change({.remove = {2}}) && story.settled(1, 5));
  story.world.crash(2, CrashKind::kProcess);
  ASSERT_TRUE(story.restart(1));
  EXPECT_EQ(story.warnings(1).find("--cluster"), std::string::npos);
}

TEST(SimCopies, AddedNodeHasFoundedItsOwnCluster_StatusNamesThat_AndTheMemberStaysReady) {
  CopyStory story(8, 2, without_list);
  story.world.allow_rival_leaders(true);
  ASSERT_TRUE(story.up());
  ASSERT_TRUE(story.change({.add = {{2, "127.0.0.1:9002"}}}));
  story.world.run_for(seconds{1});
  const NodeStatus status = story.world.node(1).status();
  EXPECT_EQ(status.not_ready, std::vector<std::string>());
  EXPECT_NE(status.peers.at(0).trouble.find("without --cluster"), std::string::npos);
}

TEST(SimCopies, LoneNodeRestartsWhileANewcomerIsMissing_GoesOnDatingItsWrites) {
  CopyStory story(14, 2, without_list);
  ASSERT_TRUE(story.world.start(1) && story.ready());
  ASSERT_TRUE(story.change({.add = {{2, "127.0.0.1:9002"}}}));
  ASSERT_TRUE(story.restart(1));
  const Revision before = story.finish(story.world.put(1, "k", "1")).value().revision;
  story.world.run_for(seconds{30});
  const Revision after = story.finish(story.world.put(1, "k", "2")).value().revision;
  EXPECT_GT(time_of(after) - time_of(before), seconds{29});
}

TEST(SimCopies, ClockAYearAheadAtAStart_DatesNothingBeforeAPeerIsHeard) {
  CopyStory story(Story::options(9, 3, [](Options& options) {
    options.partitions = 3;
    options.replicas = 1;
  }));
  ASSERT_TRUE(story.up() && story.at_level());
  std::string key = "k";
  while (story.world.node(1).ring(key).nodes.at(0) != 3) key += "k";
  const Revision before = story.finish(story.world.put(3, key, "1")).value().revision;
  ASSERT_TRUE(story.world.stop(3));
  story.world.isolate(3);
  story.world.set_wall_offset(3, std::int64_t{365} * 24 * 3'600'000);
  ASSERT_TRUE(story.world.start(3));
  ASSERT_TRUE(story.put_until_ok(3, key, "2"));
  story.world.rejoin(3);
  ASSERT_TRUE(story.ready());
  story.world.run_for(seconds{3});
  for (const NodeId id : {1u, 3u}) {
    const Revision after = story.finish(story.world.put(id, key, "3")).value().revision;
    EXPECT_LT(time_of(after) - time_of(before), seconds{600});
  }
}

}  // namespace
}  // namespace cairn::kv::sim
