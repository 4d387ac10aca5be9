// What a node knows of itself and its peers lies in three small files. One that cannot write them
// says so; one that cannot read them never speaks as who it was.
#include <cerrno>

#include "kv/sim/operators/offline.h"
#include "tests/kv/sim/damage_story.h"

namespace cairn::kv::sim {
namespace {

TEST(SimIdentity, PeersNewBootCannotBeStored_NodeIsFenced_AndARestartHeals) {
  for (const std::uint64_t seed : seeds(5)) {
    Story story(seed);
    ASSERT_TRUE(story.up());
    story.world.allow_failure(1);
    story.world.disk(1).fail(wal::MemoryFileSystem::Call::kOpen, 1, EMFILE, true);
    story.world.crash(2, CrashKind::kProcess);
    ASSERT_TRUE(story.world.start(2));
    ASSERT_TRUE(story.world.run_until(
        [&] {
          const auto reasons = story.world.node(1).not_ready_reasons();
          return !reasons.empty() && reasons.front().starts_with("fenced");
        },
        seconds{10}))
        << story.reasons();
    story.world.crash(1, CrashKind::kProcess);
    ASSERT_TRUE(story.world.start(1));
    EXPECT_TRUE(story.ready());
    story.converge();
  }
}

TEST(SimIdentity, DamagedFileOfOne_ItComesBackAsANewMember) {
  for (const std::uint64_t seed : seeds(6)) {
    DamageStory story(seed, 3, [](Options& o) { o.partitions = 2; });
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 10);
    // The first return makes a record that is newer than the founding's: the file `cluster`.
    const std::vector<std::string> files = {"identity", "peers", "cluster", "identity"};
    for (std::size_t i = 0; i < files.size(); ++i) {
      SCOPED_TRACE(files[i]);
      const NodeId damaged = 1 + (seed + i) % 3;
      const raft::NodeId was = story.member(damaged);
      seed % 2 == 0 ? story.world.crash(damaged, CrashKind::kPower)
                    : void(story.world.stop(damaged));
      const std::string path = "node/" + files[i];
      const std::size_t size = story.world.disk(damaged).read_file(path).size();
      story.world.disk(damaged).flip_bit(path, (seed * 97 + 13) % size, seed % 8);
      ASSERT_TRUE(story.world.start(damaged)) << "it goes on in the same start";
      story.back_with_all(damaged, 10);
      EXPECT_GT(story.member(damaged), was);
    }
    story.world.crash(1, CrashKind::kProcess);
    EXPECT_TRUE(story.put_until_ok(2, "k10", "value-10")) << "the others count again";
  }
}

TEST(SimIdentity, LostBesideItsLog_IsDamageToo) {
  DamageStory story(7);
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 10);
  ASSERT_TRUE(story.world.stop(2));
  ASSERT_TRUE(story.world.disk(2).remove("node/identity"));
  ASSERT_TRUE(story.world.disk(2).remove("node/peers"));
  ASSERT_TRUE(story.world.start(2));
  story.back_with_all(2, 10);
}

TEST(SimIdentity, DamagedAtAllOfThem_NobodyServesOrMovesItsData_AndRecoverHelps) {
  for (const std::string names :
       {"identity", "peers", "cluster", "identity cluster", "identity wal"}) {
    SCOPED_TRACE(names);
    DamageStory story(1);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 10);
    story.world.run_for(seconds{2});  // The metadata group records the founding.
    for (NodeId id = 1; id <= 3; ++id) {
      ASSERT_TRUE(story.world.stop(id));
      for (const std::string file : {"identity", "peers", "cluster"})
        if (names.find(file) != std::string::npos)
          story.world.disk(id).flip_bit("node/" + file, 40, 0);
      if (names.ends_with("wal")) story.flip_log(id);
    }
    for (int start = 0; start < 2; ++start) {
      for (NodeId id = 1; id <= 3; ++id) ASSERT_TRUE(story.world.start(id));
      story.world.run_for(seconds{10});
      EXPECT_EQ(story.world.leader(), 0u);
      for (const std::string& words : {"node/" + names.substr(0, 5), std::string("kvctl recover")})
        EXPECT_NE(story.reasons().find(words), std::string::npos) << story.reasons();
      for (NodeId id = 1; id <= 3; ++id) {
        ASSERT_FALSE(story.set_aside(id));
        story.world.crash(id, CrashKind::kPower);
      }
    }
    const Result<void> recovered = recover_nodes(story.world, {1, 2, 3});
    ASSERT_TRUE(recovered) << recovered.error().message();
    ASSERT_TRUE(story.up());
    story.expect_all(2, 10);
  }
}

TEST(SimIdentity, AllFilesLostWhileANodeIsDown_TheDataStay_UntilThatIsBack) {
  for (const NodeId hit : {1, 3}) {
    DamageStory story(1);
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 10);
    ASSERT_TRUE(story.world.stop(2) && story.world.stop(hit));
    for (const char* path : {"node/identity", "node/peers", "node/cluster"})
      ASSERT_TRUE(story.world.disk(hit).remove(path));
    ASSERT_TRUE(story.world.start(hit));
    story.world.run_for(seconds{10});
    EXPECT_FALSE(story.set_aside(hit));
    ASSERT_TRUE(story.world.start(2));
    story.back_with_all(hit, 10);
  }
}

TEST(SimIdentity, AloneOrOfTwo_ItRefuses_NamesTheFile_AndChangesNothing) {
  for (const std::size_t nodes : {1u, 2u}) {
    for (const std::string file : {"identity", "peers"}) {
      if (nodes == 1 && file == "peers") continue;  // it knows none
      DamageStory story(5, nodes);
      ASSERT_TRUE(story.up());
      story.put_many(1, 0, 5);
      ASSERT_TRUE(story.world.stop(nodes));
      story.world.disk(nodes).flip_bit("node/" + file, 40, 0);
      const auto started = story.world.start(nodes);
      ASSERT_FALSE(started);
      EXPECT_EQ(started.error().code, Errc::kCorrupt);
      EXPECT_TRUE(started.error().detail.starts_with("node/" + file + ":"))
          << started.error().detail;
      EXPECT_NE(started.error().detail.find("backup"), std::string::npos);
      EXPECT_FALSE(story.set_aside(nodes));
      story.world.disk(nodes).flip_bit("node/" + file, 40, 0);  // mended, all is there
      ASSERT_TRUE(story.world.start(nodes));
      ASSERT_TRUE(story.ready());
      story.expect_all(nodes, 5);
    }
  }
}

TEST(SimIdentity, DamagedBeforeTheFounding_IsNoLoss) {
  DamageStory story(8);
  ASSERT_TRUE(story.world.start(1));
  story.world.run_for(seconds{1});
  ASSERT_TRUE(story.world.stop(1));
  story.world.disk(1).flip_bit("node/identity", 40, 0);
  ASSERT_TRUE(story.up()) << "it begins anew, and founds with the others";
  story.put_many(1, 0, 5);
  EXPECT_EQ(story.member(1), 1u);
}

}  // namespace
}  // namespace cairn::kv::sim
