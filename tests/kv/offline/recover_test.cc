// A quorum is lost for good: the survivors go on together, with the best log of each partition.
#include "kv/offline/recover/recover.h"

#include <algorithm>

#include "kv/cluster/identity/identity.h"
#include "kv/engine/storage/database.h"
#include "tests/kv/offline/disk_tools.h"
#include "tests/kv/offline/workbench.h"
#include "tests/kv/sim/damage_story.h"

namespace cairn::kv::sim {
namespace {

TEST(Recover, TwoOfFive_GoOnTogether_WithTheBetterLog) {
  for (const std::uint64_t seed : seeds(5)) {
    Story story(seed, 5, [](Options& o) {
      o.replicas = 5;
      o.partitions = 2;
      o.segment_bytes = 64u << 10;
    });
    ASSERT_TRUE(story.up());
    for (int i = 0; i < 20; ++i)
      ASSERT_TRUE(story.put_until_ok(1, "k" + std::to_string(i), "v" + std::to_string(i)));
    story.converge();
    // Node 5 falls behind: what comes now, 4 alone of the survivors has.
    story.world.isolate(5);
    for (int i = 20; i < 30; ++i)
      ASSERT_TRUE(story.put_until_ok(4, "k" + std::to_string(i), "v" + std::to_string(i)));
    for (NodeId id = 1; id <= 5; ++id) story.world.crash(id, CrashKind::kPower);
    for (NodeId id = 1; id <= 3; ++id) story.world.wipe(id);

    Workbench bench;
    bench.take(story.world, 4);
    bench.take(story.world, 5);
    const auto looked = bench.recover(false);
    ASSERT_TRUE(looked) << looked.error().message();
    EXPECT_FALSE(bench.changed()) << "a look changes nothing";
    EXPECT_EQ(looked->dead, (std::vector<NodeNumber>{1, 2, 3}));
    ASSERT_EQ(looked->parts.size(), 3u);
    const auto told = [&](const std::string& key) {
      return std::any_of(looked->parts.begin(), looked->parts.end(), [&](const auto& p) {
        return std::find(p.last_keys.begin(), p.last_keys.end(), key) != p.last_keys.end();
      });
    };
    EXPECT_TRUE(told("k29"));

    ASSERT_TRUE(bench.recover(true));
    ASSERT_TRUE(bench.recover(true)) << "once more does no harm";
    story.world.rejoin(5);
    for (const NodeId id : {4, 5}) {
      bench.give_back(story.world, id);
      ASSERT_TRUE(story.world.start(id));
    }
    ASSERT_TRUE(story.ready());
    for (int i = 0; i < 30; ++i)
      EXPECT_EQ(story.get(5, "k" + std::to_string(i)), "v" + std::to_string(i));
    ASSERT_TRUE(story.put_until_ok(5, "after", "v"));
    story.converge();
    for (const NodeId id : {4, 5})
      for (const NodeView& node : story.world.node(id).cluster().nodes)
        EXPECT_TRUE(node.id >= 4 || node.membership == "removed" || node.membership.empty())
            << node.id << " " << node.membership;
    // The two are a cluster of two: neither is a majority.
    story.world.crash(4, CrashKind::kProcess);
    story.world.run_for(seconds{3});
    EXPECT_FALSE(story.finish(story.world.put(5, "k", "w")));
  }
}

TEST(Recover, SurvivorsThatWereAMajority_AnswerNoWriteThatTheForcedLogReplaces) {
  Story story(11, 4, [](Options& o) { o.replicas = 4; });
  ASSERT_TRUE(story.up() && story.put_until_ok(1, "k", "v"));
  story.converge();
  Workbench bench;
  for (NodeId id = 1; id <= 4; ++id) {
    story.world.crash(id, CrashKind::kPower);
    bench.take(story.world, id);
  }
  const NodeId best = bench.recover(true).value().parts.at(1).survivor;
  for (NodeId id = 1; id <= 4; ++id) {
    bench.give_back(story.world, id);
    if (id != best) story.world.start(id).value();
  }
  story.world.run_for(seconds{5});
  const bool answered = story.finish(story.world.put(story.other_than(best), "k", "w")).has_value();
  ASSERT_TRUE(story.world.start(best) && story.ready());
  EXPECT_TRUE(!answered || story.get(best, "k") == "w");
  ASSERT_TRUE(story.put_until_ok(best, "after", "v"));
  story.converge();
}

TEST(Recover, DeadMembersThatComeBack_AreHeardByNobody) {
  for (const std::uint64_t seed : seeds(5)) {
    Story story(seed);
    ASSERT_TRUE(story.up());
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(story.put_until_ok(1, "k" + std::to_string(i), "v"));
    story.converge();
    for (NodeId id = 1; id <= 3; ++id) story.world.crash(id, CrashKind::kPower);
    Workbench bench;
    bench.take(story.world, 3);
    ASSERT_TRUE(bench.recover(true));
    bench.give_back(story.world, 3);
    ASSERT_TRUE(story.world.start(3));
    ASSERT_TRUE(story.ready());
    ASSERT_TRUE(story.put_until_ok(3, "k0", "recovered"));
    // One of the dead, with the votes and the log that it had.
    ASSERT_TRUE(story.world.start(1));
    story.world.run_for(seconds{10});
    EXPECT_EQ(story.world.leader(), 3u);
    EXPECT_FALSE(story.world.node(1).not_ready_reasons().empty());
    EXPECT_EQ(story.get(3, "k0"), "recovered");
    EXPECT_FALSE(story.finish(story.world.put(1, "k0", "from the dead")));
  }
}

/// Two of three were given up and get their power back: a majority of the cluster that was.
TEST(Recover, MajorityThatComesBack_NeitherLeadsNorServes_UntilItIsAdded) {
  for (const std::uint64_t seed : seeds(6)) {
    Story story(seed);
    ASSERT_TRUE(story.up());
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(story.put_until_ok(1, "k" + std::to_string(i), "v"));
    story.converge();
    const std::string former = story.world.node(1).cluster().cluster_id;
    const NodeId survivor = seed % 3 + 1;  // the lowest hears the others only when they ask it
    const NodeId one = survivor % 3 + 1, two = one % 3 + 1;
    for (NodeId id = 1; id <= 3; ++id) story.world.crash(id, CrashKind::kPower);
    Workbench bench;
    bench.take(story.world, survivor);
    const auto done = bench.recover(true);
    ASSERT_TRUE(done) << done.error().message();
    EXPECT_EQ(cluster_text(done->former), former);
    bench.give_back(story.world, survivor);
    ASSERT_TRUE(story.world.start(survivor));
    ASSERT_TRUE(story.ready());
    EXPECT_EQ(story.world.node(survivor).cluster().cluster_id, cluster_text(done->cluster));
    EXPECT_NE(done->cluster, done->former);
    ASSERT_TRUE(story.put_until_ok(survivor, "k0", "survivor"));

    ASSERT_TRUE(story.world.start(one));
    ASSERT_TRUE(story.world.start(two));
    const auto haunts = [&] {
      for (const NodeId id : {one, two}) {
        if (!story.world.running(id)) continue;
        for (const auto& group : story.world.node(id).groups())
          if (group.serves) return true;
      }
      return false;
    };
    EXPECT_FALSE(story.world.run_until(haunts, seconds{8})) << story.states();
    EXPECT_FALSE(story.finish(story.world.put(one, "k0", "ghost")));
    ReadOptions here;
    here.consistency = Consistency::kEventual;
    EXPECT_EQ(story.get(two, "k0", here).front(), '?') << "it shows nothing either";
    for (const NodeId id : {one, two}) {
      const std::string folder = "node/quarantine/1";
      EXPECT_TRUE(story.world.disk(id).exists(folder + "/engine").value()) << "its data are kept";
      const auto reasons = story.world.node(id).not_ready_reasons();
      EXPECT_NE(reasons.front().find("kvctl member add"), std::string::npos) << reasons.front();
    }
    // They are as they are after a restart as well, whoever is there to tell them.
    story.world.crash(survivor, CrashKind::kProcess);
    story.world.crash(one, CrashKind::kPower);
    story.world.crash(two, CrashKind::kPower);
    ASSERT_TRUE(story.world.start(one));
    ASSERT_TRUE(story.world.start(two));
    EXPECT_FALSE(story.world.run_until(haunts, seconds{5})) << story.states();
    ASSERT_TRUE(story.world.start(survivor));

    MemberChange back;
    for (const NodeId id : {one, two})
      back.add.push_back({id, story.world.options_of(id).peer, false});
    ASSERT_TRUE(story.world.run_until(
        [&] { return story.world.node(survivor).not_ready_reasons().empty(); }, seconds{20}));
    const auto plan = story.finish(story.world.call<MemberPlan>(
        survivor,
        [&](Node& node, Callback<MemberPlan> answer) { node.change_members(back, answer); }));
    ASSERT_TRUE(plan) << plan.error().message();
    ASSERT_TRUE(story.ready(seconds{60}));
    EXPECT_EQ(story.get(one, "k0"), "survivor");
    EXPECT_EQ(story.get(two, "k7"), "v");
  }
}

/// One of these nodes, or all of them, cannot say any more who they are; nobody else could help.
void lose_identity_and_recover(std::uint64_t seed, std::size_t nodes, const std::string& file,
                               bool all) {
  SCOPED_TRACE(std::to_string(nodes) + " nodes, " + file);
  Story story(seed, nodes);
  ASSERT_TRUE(story.up());
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(story.put_until_ok(1, "k" + std::to_string(i), "v"));
  // Whether the metadata group has the founding record already or not.
  if (seed % 2 == 0) story.world.run_for(seconds{1});
  Workbench bench;
  for (NodeId id = 1; id <= nodes; ++id) story.world.crash(id, CrashKind::kPower);
  for (NodeId id = 1; id <= nodes; ++id) {
    if (all || id == nodes) {
      story.world.disk(id).flip_bit("node/" + file, 40, 2);
      EXPECT_FALSE(story.world.start(id));
    }
    bench.take(story.world, id);
  }
  const auto looked = bench.recover(false);
  ASSERT_TRUE(looked) << looked.error().message();
  EXPECT_FALSE(bench.changed());
  EXPECT_TRUE(looked->dead.empty());
  for (int times = 0; times < 2; ++times) {
    const auto done = bench.recover(true);
    ASSERT_TRUE(done) << done.error().message();
  }
  for (NodeId id = 1; id <= nodes; ++id) {
    bench.give_back(story.world, id);
    ASSERT_TRUE(story.world.start(id));
  }
  ASSERT_TRUE(story.ready());
  for (NodeId id = 1; id <= nodes; ++id)
    for (int i = 0; i < 10; ++i) EXPECT_EQ(story.get(id, "k" + std::to_string(i)), "v") << id;
  ASSERT_TRUE(story.put_until_ok(1, "after", "v"));
  story.converge();
}

TEST(Recover, IdentityDamaged_WhereNobodyCouldHelp_IsMadeAnew) {
  for (const std::uint64_t seed : seeds(3)) {
    lose_identity_and_recover(seed, 1, "identity", true);
    lose_identity_and_recover(seed, 2, "identity", false);
    lose_identity_and_recover(seed, 2, "identity", true);
    lose_identity_and_recover(seed, 2, "peers", true);
  }
}

TEST(Recover, IdentityDamaged_RightAfterTheFounding_IsMadeAnew) {
  for (const std::uint64_t seed : seeds(3)) {
    Story story(seed, 1);
    ASSERT_TRUE(story.up());
    ASSERT_TRUE(story.put(1, "first", "v"));
    ASSERT_EQ(story.world.node(1).engine()->revision(0), 0u) << "it knows of it already";
    story.world.crash(1, CrashKind::kPower);
    story.world.disk(1).flip_bit("node/identity", 40, 2);
    EXPECT_FALSE(story.world.start(1));
    Workbench bench;
    bench.take(story.world, 1);
    const auto done = bench.recover(true);
    ASSERT_TRUE(done) << done.error().message();
    bench.give_back(story.world, 1);
    ASSERT_TRUE(story.up());
    EXPECT_EQ(story.get(1, "first"), "v");
  }
}

// The survivor had come back once before: its directory is not the one that the founding names.
TEST(Recover, CutOffAnywhere_MayBeStartedOrAskedAgain) {
  DamageStory story(9, 3);
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 10);
  ASSERT_TRUE(story.world.stop(3));
  story.flip_log(3);
  ASSERT_TRUE(story.world.start(3));
  story.back_with_all(3, 10);
  for (NodeId id = 1; id <= 3; ++id) story.world.crash(id, CrashKind::kPower);
  story.world.disk(3).flip_bit("node/identity", 40, 2);
  const Image lost = story.world.disk(3).image();
  bool whole = false;
  for (std::uint64_t kth = 1; !whole; ++kth) {
    SCOPED_TRACE("power cut at change " + std::to_string(kth));
    ASSERT_LT(kth, 300u);
    story.world.disk(3).load(lost);
    Workbench first;
    first.take(story.world, 3);
    whole = first.recover(true, kth).has_value();
    first.give_back(story.world, 3);
    // Who has its identity again may be started.
    if (Identity::look(story.world.disk(3), "node") && story.world.start(3)) {
      story.world.run_for(seconds{1});
      story.world.crash(3, CrashKind::kPower);
    }
    Workbench again;
    again.take(story.world, 3);
    const auto done = again.recover(true);
    ASSERT_TRUE(done) << done.error().message();
    again.give_back(story.world, 3);
    ASSERT_TRUE(story.world.start(3));
    ASSERT_TRUE(story.ready());
    story.expect_all(3, 10);
    story.world.crash(3, CrashKind::kPower);
  }
}

TEST(Recover, SurvivorWhoseStateIsOdd_LeadsOnlyWhereNoOtherCan) {
  for (const bool alone : {true, false}) {
    Story story(10, 3);
    ASSERT_TRUE(story.up());
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(story.put_until_ok(1, "k" + std::to_string(i), "v"));
    story.converge();
    Engine& engine = *story.world.node(3).engine();
    ASSERT_TRUE(engine.mark_odd(1, 1));
    engine.database().flush([](const auto& point) { EXPECT_TRUE(point); });
    for (NodeId id = 1; id <= 3; ++id) story.world.crash(id, CrashKind::kPower);
    Workbench bench;
    bench.take(story.world, 3);
    if (!alone) bench.take(story.world, 2);
    const auto done = bench.recover(true);
    ASSERT_TRUE(done) << done.error().message();
    EXPECT_EQ(done->parts.at(1).odd, alone);
    for (const NodeId id : alone ? std::vector<NodeId>{3} : std::vector<NodeId>{2, 3}) {
      bench.give_back(story.world, id);
      ASSERT_TRUE(story.world.start(id));
    }
    EXPECT_EQ(story.leader_up(), alone ? 3u : 2u);
    EXPECT_TRUE(story.put_until_ok(3, "after", "v"));
    EXPECT_EQ(story.get(3, "k7"), "v");
  }
}

TEST(Recover, WhatIsNotOneClustersSurvivors_IsRefused) {
  Story one(7), other(8);
  ASSERT_TRUE(one.up());
  ASSERT_TRUE(other.up());
  ASSERT_TRUE(one.put(1, "k", "v"));
  ASSERT_TRUE(other.put(1, "k", "v"));
  for (NodeId id = 1; id <= 3; ++id) {
    one.world.crash(id, CrashKind::kPower);
    other.world.crash(id, CrashKind::kPower);
  }
  Workbench mixed;
  mixed.take(one.world, 1);
  mixed.take(other.world, 2);
  const auto refused = mixed.recover(true);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::kForeign);
  wal::MemoryFileSystem empty;
  ASSERT_TRUE(empty.create_directories("d"));
  EXPECT_FALSE(kv::recover(empty, {"d"}, true));
  EXPECT_FALSE(kv::recover(empty, {}, true));
}

}  // namespace
}  // namespace cairn::kv::sim
