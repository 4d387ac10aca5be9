// Damaged data: found at a start or while a node runs, given back by the others, or refused. Never
// does a member speak whose log is shorter than what it acknowledged.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>

#include "kv/engine/storage/leveldb/manifest.h"
#include "tests/kv/sim/damage_story.h"

namespace cairn::kv::sim {
namespace {

/// So that logs are cut all the time.
void short_log(Options& o) {
  o.log_entries_kept = 100;
  o.log_bytes_kept = 1u << 20;
  o.segment_bytes = 64u << 10;
}

TEST(SimDamage, LogOfAStoppedNode_IsSetAside_AndGivenBack) {
  for (const std::uint64_t seed : seeds(5)) {
    DamageStory story(seed, 3, [](Options& o) { o.partitions = 2; });
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 20);
    const NodeId damaged = 1 + seed % 3;
    seed % 2 == 0 ? story.world.crash(damaged, CrashKind::kPower) : void(story.world.stop(damaged));
    story.flip_log(damaged);
    ASSERT_TRUE(story.world.start(damaged)) << "it goes on in the same start";
    story.back_with_all(damaged, 20);
    EXPECT_NE(story.note(damaged).find("wal/wal-"), std::string::npos) << story.note(damaged);
    // And it counts again.
    story.world.crash(damaged == 1 ? 2 : 1, CrashKind::kProcess);
    EXPECT_TRUE(story.put_until_ok(damaged, "k20", "20"));
  }
}

TEST(SimDamage, DatabaseThatCannotBeOpened_IsGivenBack) {
  for (const char* part : {"engine/CURRENT", "engine/MANIFEST-"}) {
    for (const std::uint64_t seed : seeds(3)) {
      SCOPED_TRACE(part);
      DamageStory story(seed, 3, short_log);
      ASSERT_TRUE(story.up());
      story.put_many(1, 0, 20);
      story.fill_until_cut(2);
      story.world.crash(2, CrashKind::kPower);
      story.flip(2, part);
      ASSERT_TRUE(story.world.start(2));
      story.back_with_all(2, 20);
    }
  }
}

TEST(SimDamage, TableFoundDamagedWhileItRuns_ComesBackWithoutARestart) {
  for (const std::uint64_t seed : seeds(5)) {
    DamageStory story(seed, 3);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 60);
    const NodeId leader = story.leader_up();
    const NodeId damaged = seed % 2 == 0 ? leader : story.other_than(leader);
    ASSERT_TRUE(story.restart(damaged));
    story.flip(damaged, "engine/0");
    ReadOptions here;
    here.consistency = Consistency::kEventual;
    for (int i = 0; i < 60; ++i) {
      const std::string read = story.get(damaged, "k" + std::to_string(i), here);
      EXPECT_TRUE(read == "value-" + std::to_string(i) || read.starts_with("?")) << read;
    }
    story.world.run_for(milliseconds{500});
    story.back_with_all(damaged, 60);
    EXPECT_NE(story.note(damaged).find("engine/0"), std::string::npos)
        << "it names the file: " << story.note(damaged);
  }
}

TEST(SimDamage, RotThatNobodyAsksFor_IsFoundByTheScrub) {
  const char* const part = "engine/0";
  for (const std::uint64_t seed : seeds(4)) {
    DamageStory story(seed, 3);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 60);
    const NodeId damaged = 1 + seed % 3;
    ASSERT_TRUE(story.restart(damaged));
    story.flip(damaged, part);
    story.world.run_for(seconds{8});
    story.back_with_all(damaged, 60);
    EXPECT_NE(story.note(damaged).find(part), std::string::npos) << story.note(damaged);
    EXPECT_NE(story.note(damaged).find(" at "), std::string::npos) << story.note(damaged);
  }
}

TEST(SimDamage, RotAtAMajority_FoundByTheScrub_GoesOneNodeAfterTheOther) {
  for (const std::uint64_t seed : seeds(4)) {
    DamageStory story(seed, 3);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 60);
    const NodeId whole = 1 + seed % 3;
    for (NodeId id = 1; id <= 3; ++id) {
      ASSERT_TRUE(story.world.stop(id));  // what it holds is in tables
      ASSERT_TRUE(story.world.start(id));
      ASSERT_TRUE(story.ready());
      if (id != whole) story.flip(id, "engine/0");
    }
    const auto new_members = [&] {
      int count = 0;
      for (NodeId id = 1; id <= 3; ++id) count += generation_of(story.member(id)) > 0 ? 1 : 0;
      return count;
    };
    ASSERT_TRUE(story.world.run_until([&] { return new_members() == 2; }, seconds{60}))
        << story.reasons();
    ASSERT_TRUE(story.ready(seconds{30}));
    for (NodeId id = 1; id <= 3; ++id) {
      story.expect_all(id, 60);
      EXPECT_EQ(story.set_aside(id), id != whole);
    }
    story.converge();
  }
}

TEST(SimDamage, RotFoundByTheScrub_WhileAnotherNodeIsGone_Waits) {
  DamageStory story(2, 3);
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 60);
  ASSERT_TRUE(story.world.stop(2));
  ASSERT_TRUE(story.world.start(2));
  ASSERT_TRUE(story.ready());
  story.world.crash(3, CrashKind::kProcess);
  story.flip(2, "engine/0");
  story.world.run_for(seconds{10});
  EXPECT_FALSE(story.set_aside(2)) << "its log is what makes a majority with node 1";
  EXPECT_TRUE(story.put_until_ok(1, "k60", "value-60"));
  ASSERT_TRUE(story.world.start(3));
  ASSERT_TRUE(
      story.world.run_until([&] { return generation_of(story.member(2)) > 0; }, seconds{30}));
  story.back_with_all(2, 61);
}

TEST(SimDamage, RotReadWhileAnotherNodeIsGone_TheLogIsStillNeeded_WritesGoOn) {
  for (const std::uint64_t seed : seeds(4)) {
    DamageStory story(seed, 3, [](Options& o) { o.scrub_bytes_per_second = 0; });
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 60);
    ASSERT_TRUE(story.restart(2));
    story.world.crash(3, CrashKind::kProcess);
    story.flip(2, "engine/0");
    ReadOptions here;
    here.consistency = Consistency::kEventual;
    for (int i = 0; i < 60; ++i) (void)story.get(2, "k" + std::to_string(i), here);
    story.world.run_for(seconds{10});
    EXPECT_FALSE(story.set_aside(2)) << "node 1 alone is no majority";
    EXPECT_NE(story.reasons().find("node 2: its database is damaged"), std::string::npos);
    story.put_many(1, 60, 70);
    story.expect_all(1, 70);
    ASSERT_TRUE(story.world.start(3));
    story.back_with_all(2, 70);
  }
}

TEST(SimDamage, DiskThatRefusesReadsForAWhile_IsNotTakenForDamage) {
  for (const std::uint64_t seed : seeds(4)) {
    DamageStory story(seed, 3);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 60);
    const NodeId troubled = 1 + seed % 3;
    ASSERT_TRUE(story.restart(troubled));
    story.world.allow_failure(troubled);
    story.world.disk(troubled).fail(wal::MemoryFileSystem::Call::kRead, 1, EIO, true);
    story.world.run_for(seconds{5});
    EXPECT_FALSE(story.set_aside(troubled)) << story.note(troubled);
    story.world.disk(troubled).clear_faults();
    story.world.crash(troubled, CrashKind::kProcess);
    ASSERT_TRUE(story.world.start(troubled));
    ASSERT_TRUE(story.ready());
    story.expect_all(troubled, 60);
  }
}

TEST(SimDamage, WithoutAScrub_NobodyLooks) {
  DamageStory story(3, 3, [](Options& o) { o.scrub_bytes_per_second = 0; });
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 20);
  ASSERT_TRUE(story.restart(2));
  story.flip(2, "engine/0");
  story.world.run_for(seconds{20});
  EXPECT_FALSE(story.set_aside(2)) << "else the other story proves nothing";
}

TEST(SimDamage, Alone_WhatTheScrubFindsInTables_IsMadeAgainFromAWholeLog) {
  for (const std::uint64_t seed : seeds(3)) {
    DamageStory story(seed, 1);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 60);
    ASSERT_TRUE(story.restart(1));
    story.flip(1, "engine/0");
    ASSERT_TRUE(story.world.run_until([&] { return story.set_aside(1); }, seconds{10}));
    ASSERT_TRUE(story.ready());
    story.expect_all(1, 60);
    EXPECT_NE(story.note(1).find("engine/0"), std::string::npos) << story.note(1);
    EXPECT_EQ(story.member(1), 1u);
  }
}

TEST(SimDamage, Alone_WhatTheScrubFinds_ButTheLogWasCut_EndsItsService_WithFileAndOffset) {
  DamageStory story(4, 1, short_log);
  ASSERT_TRUE(story.up());
  story.fill_until_cut(1);
  ASSERT_TRUE(story.restart(1));
  story.world.allow_failure(1);
  story.flip(1, "engine/0");
  story.world.run_for(seconds{5});
  EXPECT_TRUE(story.world.running().empty());
  for (int i = 0; i < 2; ++i) {  // and again: nothing was changed
    const auto started = story.world.start(1);
    ASSERT_FALSE(started);
    const std::string& said = started.error().detail;
    EXPECT_NE(said.find("engine/0"), std::string::npos) << said;
    EXPECT_NE(said.find(" at "), std::string::npos) << said;
    EXPECT_NE(said.find("backup"), std::string::npos) << said;
  }
  EXPECT_FALSE(story.set_aside(1));
}

TEST(SimDamage, ManifestThatLostItsLastEdits_IsRefused_BeforeItsTablesGo) {
  for (const std::uint64_t seed : seeds(3)) {
    DamageStory story(seed, 1, short_log);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 20);
    story.fill_until_cut(1);
    ASSERT_TRUE(story.world.stop(1));
    wal::MemoryFileSystem& disk = story.world.disk(1);
    const std::string path = story.files(1, "engine/MANIFEST-").front();
    const std::string whole = disk.read_file(path);
    const auto end_of = [&] { return read_manifest(**disk.open(path, wal::OpenMode::kRead)).end; };
    // To the end of its second edit, with which it was begun: it says less, and is sound.
    std::size_t size = 0;
    for (int edits = 0; edits < 2 && size < whole.size(); edits += end_of() == size ? 1 : 0) {
      disk.resize_file(path, 0);
      disk.overwrite(path, 0, whole.substr(0, ++size));
    }
    ASSERT_LT(size, whole.size());
    const auto started = story.world.start(1);
    ASSERT_FALSE(started);
    EXPECT_NE(started.error().detail.find(path), std::string::npos) << started.error().detail;
    disk.resize_file(path, 0);
    disk.overwrite(path, 0, whole);
    ASSERT_TRUE(story.world.start(1)) << "nothing else was changed";
    ASSERT_TRUE(story.ready());
    story.expect_all(1, 20);
  }
}

TEST(SimDamage, LogThatHoldsEverything_MakesTheDatabaseAgain) {
  for (const std::size_t nodes : {1u, 3u}) {
    DamageStory story(nodes, nodes);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 20);
    ASSERT_TRUE(story.world.stop(1));
    story.flip(1, "engine/CURRENT");
    ASSERT_TRUE(story.world.start(1));
    ASSERT_TRUE(story.ready());
    story.expect_all(1, 20);
    EXPECT_EQ(story.member(1), 1u) << "vote and log are what they were";
    EXPECT_FALSE(story.files(1, "quarantine/1/engine/").empty());
    story.converge();
  }
}

TEST(SimDamage, LogWhoseCutWasNotDurable_RebuildsTheDatabaseFromItsFirstMembers) {
  DamageStory story(1, 3, [](Options& o) {
    o.log_entries_kept = 100;
    o.segment_bytes = 1u << 20;
  });
  ASSERT_TRUE(story.up());
  const NodeId node = story.world.node(1).cluster().partitions.at(0).wanted.front();
  const raft::Configuration founders = story.world.node(node).configurations(1).front().config;
  ASSERT_TRUE(story.ask(node, MemberChange{.replicas = 2}));
  ASSERT_TRUE(story.settled(node, 2));
  story.put_many(node, 0, 400);
  story.world.run_for(seconds{30});  // An idle node flushes, and cuts its log past the change.
  ASSERT_GT(story.log_start(node), 20u);
  story.put_many(node, 400, 401);

  story.world.crash(node, CrashKind::kProcess);
  story.flip(node, "engine/CURRENT");
  ASSERT_TRUE(story.world.start(node));
  ASSERT_EQ(story.log_start(node), 0u);
  EXPECT_EQ(story.world.node(node).configurations(1).front().config, founders);
  ASSERT_TRUE(story.ready());
  story.expect_all(node, 401);
}

TEST(SimDamage, AloneOrOfTwo_ItRefuses_AndChangesNothing) {
  for (const std::size_t nodes : {1u, 2u}) {
    DamageStory story(5, nodes);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 5);
    const NodeId damaged = nodes;
    ASSERT_TRUE(story.world.stop(damaged));
    story.flip_log(damaged);
    const auto started = story.world.start(damaged);
    ASSERT_FALSE(started);
    EXPECT_EQ(started.error().code, Errc::kCorrupt);
    EXPECT_NE(started.error().detail.find("wal/wal-0000000000000001 at "), std::string::npos)
        << started.error().detail;
    EXPECT_NE(started.error().detail.find("backup"), std::string::npos);
    EXPECT_FALSE(story.set_aside(damaged));
  }
}

// The database had not been flushed, or is gone as well: nothing but the identity knows of the log.
TEST(SimDamage, LogThatIsGone_IsNoFreshStart) {
  for (const std::size_t nodes : {1u, 3u}) {
    DamageStory story(6, nodes);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 10);
    story.world.crash(1, CrashKind::kPower);
    for (const char* folder : {"wal/", "engine/"})
      for (const std::string& path : story.files(1, folder))
        ASSERT_TRUE(story.world.disk(1).remove(path));
    const auto started = story.world.start(1);
    EXPECT_EQ(started.has_value(), nodes == 3);
    if (started)
      story.back_with_all(1, 10);
    else
      EXPECT_NE(started.error().detail.find("node/wal: its segments are gone"), std::string::npos);
  }
}

TEST(SimDamage, FoldersThatCannotBeListedJustNow_AreNotTakenForALostLog) {
  DamageStory story(7, 3);
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 10);
  for (std::uint64_t kth = 1; kth <= 40; ++kth) {
    SCOPED_TRACE(kth);
    story.world.crash(2, CrashKind::kProcess);
    story.world.disk(2).fail(wal::MemoryFileSystem::Call::kLook, kth, EMFILE);
    const bool started = story.world.start(2).has_value();
    story.world.disk(2).clear_faults();
    if (!started) {
      ASSERT_TRUE(story.world.start(2));
    }
    ASSERT_NE(story.world.node(2).engine(), nullptr) << story.reasons();
    ASSERT_FALSE(story.set_aside(2)) << story.note(2);
  }
  ASSERT_TRUE(story.ready());
  story.expect_all(2, 10);
}

TEST(SimDamage, Majority_NobodyLeads_AndNothingIsFoundedAnew) {
  for (const std::size_t damaged : {2u, 3u}) {
    for (const std::uint64_t seed : seeds(3)) {
      DamageStory story(seed);
      ASSERT_TRUE(story.up());
      story.put_many(1, 0, 10);
      for (NodeId id = 1; id <= 3; ++id) ASSERT_TRUE(story.world.stop(id));
      for (NodeId id = 1; id <= damaged; ++id) story.flip_log(id);
      for (NodeId id = 1; id <= 3; ++id) ASSERT_TRUE(story.world.start(id));
      story.world.run_for(seconds{20});
      EXPECT_EQ(story.world.leader(), 0u) << "elected on less than what was acknowledged";
      for (NodeId id = 1; id <= 3; ++id) {
        EXPECT_FALSE(story.finish(story.world.put(id, "k", "w")));
        EXPECT_FALSE(story.world.node(id).not_ready_reasons().empty());
      }
      const auto reasons = story.world.node(1).not_ready_reasons();
      EXPECT_NE(reasons.front().find("kvctl recover"), std::string::npos) << reasons.front();
      EXPECT_FALSE(story.set_aside(1)) << "its data may be the last copy";
    }
  }
}

TEST(SimDamage, AllThatItWasStartedWithHaveGone_ItFindsTheOthersAllTheSame) {
  for (const std::uint64_t seed : seeds(3)) {
    DamageStory story(seed);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 10);
    MemberChange replace;
    for (int i = 0; i < 2; ++i) {
      const NodeId fresh = story.world.add_node();
      ASSERT_TRUE(story.world.start(fresh));
      replace.add.push_back({fresh, "127.0.0.1:" + std::to_string(9000 + fresh), false});
    }
    replace.remove = {1, 2};
    const auto plan = story.finish(
        story.world.call<MemberPlan>(3, [replace](Node& node, Callback<MemberPlan> done) {
          node.change_members(replace, std::move(done));
        }));
    ASSERT_TRUE(plan) << plan.error().message();
    ASSERT_TRUE(story.settled(3, 3));
    for (const NodeId gone : {1, 2}) story.world.crash(gone, CrashKind::kProcess);
    ASSERT_TRUE(story.world.stop(3));
    story.flip_log(3);
    ASSERT_TRUE(story.world.start(3)) << "its options list itself and two that are no more";
    story.back_with_all(3, 10);
  }
}

}  // namespace
}  // namespace cairn::kv::sim
