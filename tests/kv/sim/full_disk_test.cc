// Disks without room: what needs some waits for it, and nothing is given up meanwhile.
#include <algorithm>
#include <cerrno>

#include "kv/engine/storage/database.h"
#include "tests/kv/sim/damage_story.h"

namespace cairn::kv::sim {
namespace {

using DiskCall = wal::MemoryFileSystem::Call;

/// The log has room in what it has made already; the database wants a table every now and then.
WorldOptions many_tables(std::uint64_t seed) {
  WorldOptions o = Story::options(seed, 3, [](Options& options) {
    options.memory_bytes = 512u << 10;
    options.segment_bytes = 1u << 20;
  });
  o.unchecked_options = true;
  return o;
}

TEST(SimFullDisk, FollowerWhoseDatabaseFindsNoRoom_GoesOnOnceThereIsSome) {
  for (const std::uint64_t seed : seeds(4)) {
    DamageStory story(many_tables(seed));
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 20);
    const NodeId leader = story.leader_up();
    for (int i = 0; i < 300; ++i)  // until the log has files of their full size
      story.put_until_ok(leader, "early" + std::to_string(i), std::string(10'000, 'v'));
    const NodeId full = leader % 3 + 1;
    wal::MemoryFileSystem& disk = story.world.disk(full);
    disk.set_capacity(disk.used_bytes());
    const auto withdrawn = [&] {
      const auto reasons = story.world.node(full).not_ready_reasons();
      return std::any_of(reasons.begin(), reasons.end(), [](const std::string& reason) {
        return reason.find("the engine") != std::string::npos;
      });
    };
    for (int i = 0; i < 100 && !withdrawn(); ++i)
      story.put_until_ok(leader, "large" + std::to_string(i), std::string(10'000, 'v'));
    ASSERT_TRUE(withdrawn()) << story.reasons();
    ReadOptions here;
    here.consistency = Consistency::kEventual;
    EXPECT_EQ(story.get(full, "k7", here), "value-7");
    const auto refused = story.finish(story.world.put(full, "k7", "never"));
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::kDiskFull);

    disk.set_capacity(0);
    ASSERT_TRUE(story.ready(seconds{30})) << "nobody starts it again";
    story.expect_all(full, 20);
    EXPECT_FALSE(story.set_aside(full)) << story.note(full);
    story.converge();
  }
}

TEST(SimFullDisk, TableFindsNoRoomWhileNobodyWrites_TheNodeSaysSo_AndFindsNoDamage) {
  DamageStory story(1, 3);
  ASSERT_TRUE(story.up() && story.at_level());
  story.put_many(1, 0, 20);
  story.converge();
  story.world.disk(3).fail(DiskCall::kWrite, 1, ENOSPC, true);
  // Like a compaction, this flush is work whose end the node does not wait for.
  story.world.node(3).engine()->database().flush([](const auto&) {});
  story.world.run_for(seconds{1});
  EXPECT_NE(story.reasons().find("could not write its tables"), std::string::npos)
      << story.reasons();
  story.world.disk(3).clear_faults();
  ASSERT_TRUE(story.ready(seconds{30}));
  story.expect_all(3, 20);
  EXPECT_FALSE(story.set_aside(3)) << story.note(3);
}

TEST(SimFullDisk, LeaderWithoutRoom_HandsOverItsIdlePartitionsToo) {
  Story story(1, 3, [](Options& options) {
    options.partitions = 6;
    options.segment_bytes = 64u << 10;
  });
  World& world = story.world;
  ASSERT_TRUE(story.up());
  world.run_for(seconds{3});
  const NodeId full = story.leader_up();
  const NodeId other = story.other_than(full);
  world.allow_failure(full);
  world.disk(full).set_capacity(world.disk(full).used_bytes() + 1);
  for (int i = 0; i < 10; ++i)
    (void)story.finish(world.put(other, "fills the log", std::string(30'000, 'x')));
  world.run_for(seconds{5});
  ASSERT_NE(story.reasons().find("the disk is full"), std::string::npos) << story.reasons();
  for (raft::GroupId group = 1; group <= 6; ++group) EXPECT_NE(world.leader(group), full) << group;
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(story.put(other, "k" + std::to_string(i), "v"));
}

TEST(SimFullDisk, TooManyFilesOpen_AtAnyOpen_NodeGoesOnByItself) {
  for (std::uint64_t kth = 1; kth <= 12; ++kth) {
    SCOPED_TRACE("open " + std::to_string(kth));
    DamageStory story(many_tables(kth));
    ASSERT_TRUE(story.up());
    story.put_many(1, 0, 20);
    const NodeId leader = story.leader_up();
    const NodeId starved = kth % 2 == 0 ? leader : leader % 3 + 1;
    story.world.disk(starved).fail(DiskCall::kOpen, kth, EMFILE);
    for (int i = 0; i < 60; ++i)
      story.put_until_ok(story.other_than(starved), "large" + std::to_string(i),
                         std::string(10'000, 'v'));
    story.world.run_for(seconds{1});  // whatever was refused is noticed
    ASSERT_TRUE(story.ready(seconds{30})) << "nobody starts it again";
    story.expect_all(starved, 20);
    EXPECT_FALSE(story.set_aside(starved)) << story.note(starved);
    story.converge();
  }
}

TEST(SimFullDisk, LogReadThatWaitsForRoom_IsAskedForAgain) {
  DamageStory story(3, 3, [](Options& o) { o.scrub_bytes_per_second = 0; });
  ASSERT_TRUE(story.up());
  const NodeId leader = story.leader_up();
  const NodeId behind = leader % 3 + 1;
  story.world.isolate(behind);
  for (int i = 0; i < 400; ++i)  // more than the leader keeps in memory
    story.put_until_ok(leader, "k" + std::to_string(i), std::string(10'000, 'v'));
  story.world.disk(leader).fail(DiskCall::kRead, 1, ENOSPC, true);
  story.world.rejoin(behind);
  story.world.run_for(seconds{3});
  EXPECT_EQ(story.world.leader(), leader);
  EXPECT_TRUE(story.put(leader, "on", "v"));
  story.world.disk(leader).clear_faults();
  story.converge();
}

/// On btrfs after a snapshot, and on ZFS, overwriting the log's own files needs room too.
TEST(SimFullDisk, CopyOnWriteDiskRefusesTheLog_TheNodeHealsWithoutARestart) {
  for (const DiskCall call : {DiskCall::kWrite, DiskCall::kSync}) {
    Story story(1, 1);
    ASSERT_TRUE(story.up());
    ASSERT_TRUE(story.put(1, "before", "v"));
    story.world.run_for(seconds{2});
    story.world.disk(1).fail(call, 1, ENOSPC, true);
    EXPECT_FALSE(story.finish(story.world.put(1, "in doubt", "v")));
    EXPECT_EQ(story.finish(story.world.put(1, "refused", "v")).error().code, Errc::kDiskFull);
    story.world.disk(1).clear_faults();
    ASSERT_TRUE(story.put_until_ok(1, "after", "v"));
    story.world.crash(1, CrashKind::kLoseUnsynced);
    ASSERT_TRUE(story.up());
    EXPECT_EQ(story.get(1, "before") + story.get(1, "refused") + story.get(1, "after"), "v-v");
  }
}

/// Node 3 has a disk of its own size. It holds the ballast in its tables and again in its log,
/// behind a few entries of the metadata group.
class BallastStory : public Story {
 public:
  static constexpr NodeId kSmall = 3;

  BallastStory(std::uint64_t seed, std::uint64_t memory, bool in_tables = false)
      : Story(with_memory(seed, memory, in_tables)) {
    world.set_disk_size(kSmall, 64u << 20);
    up();
    for (int i = 0; i < 50; ++i) add_ballast();
    world.run_for(seconds{1});
  }
  /// Every table has keys from all over, so that LevelDB merges it with all others.
  void add_ballast() {
    const std::string key = "ballast/" + std::to_string(count_ % 2) + std::to_string(count_);
    ++count_;
    put_until_ok(1, key, std::string(40'000, 'v'));
  }
  void leave_room(std::uint64_t bytes) {
    world.set_disk_size(kSmall, world.disk(kSmall).used_bytes() + bytes);
  }
  void expect_cure_by_deleting() {
    const auto deleted = [this] { return finish(world.remove_prefix(1, "ballast/")).has_value(); };
    ASSERT_TRUE(deleted() || deleted());
    ASSERT_TRUE(ready(seconds{30}));
    EXPECT_TRUE(put_until_ok(kSmall, "after", "v"));
    converge();
  }

 private:
  static WorldOptions with_memory(std::uint64_t seed, std::uint64_t memory, bool in_tables) {
    WorldOptions o = options(seed, 3, [=](Options& node) {
      node.memory_bytes = memory;
      if (in_tables) node.value_file_threshold = 0;
      node.watch_bytes_max = 0;  // Events would give way first.
    });
    o.unchecked_options = true;
    return o;
  }

  int count_ = 0;
};

TEST(SimFullDisk, NoRoomToMergeTables_TheLogGivesItsRoomBack) {
  for (const std::uint64_t seed : seeds(1)) {
    BallastStory story(seed, 32u << 20);
    ASSERT_TRUE(story.world.stop(BallastStory::kSmall) && story.up());  // It has one table now.
    story.leave_room(1u << 20);
    story.world.run_for(seconds{1});
    story.expect_cure_by_deleting();
  }
}

TEST(SimFullDisk, MergeOfTablesTakesTheLastByte_TheLogGivesItsRoomBack) {
  for (const std::uint64_t seed : seeds(1)) {
    BallastStory story(seed, 512u << 10, /*in_tables=*/true);
    story.leave_room(1u << 20);
    Node& small = story.world.node(BallastStory::kSmall);
    for (int i = 0; i < 20 && !small.engine()->metrics().failed; ++i) story.add_ballast();
    story.world.run_for(milliseconds{300});
    ASSERT_NE(story.reasons().find("the engine"), std::string::npos) << story.reasons();
    story.expect_cure_by_deleting();
  }
}

}  // namespace
}  // namespace cairn::kv::sim
