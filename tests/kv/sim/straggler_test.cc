// A member that lags, or a backup that is slow, holds up nothing that could go on without it.
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

/// The node is paused while `at` takes these values, and comes back over thin links.
void fall_behind(Story& s, NodeId away, NodeId at, int values, std::size_t bytes) {
  const Time back = s.world.now() + seconds{20};
  s.world.pause(away, seconds{20});
  s.world.run_for(seconds{5});
  for (int i = 0; i < values; ++i)
    s.put_until_ok(at, "new/" + std::to_string(i), std::string(bytes, 'v'));
  for (const NodeId from : s.world.running())
    if (from != away) s.world.network().set_rate(from, away, 600'000);
  s.world.run_for(back - s.world.now());
}

TEST(SimStraggler, SlowSyncAtAFollower_FailsNoListAcrossPartitions) {
  Story s(Story::options(1, 3, [](Options& o) {
    o.partitions = 4;
    o.leader_node = 1;
    o.timeout = seconds{20};
  }));
  ASSERT_TRUE(s.up() && s.at_level());
  s.world.run_for(seconds{15});
  for (int round = 0; round < 8; ++round) {
    s.put(1, "k" + std::to_string(round), "v");
    s.world.run_for(seconds{2});
    s.world.hang_disk(3, seconds{2});
    const auto listed = s.finish(s.world.scan(3, {.prefix = "k"}));
    ASSERT_TRUE(listed) << listed.error().message();
    EXPECT_EQ(std::ssize(listed->items), round + 1);
    s.world.run_for(seconds{3});
  }
}

TEST(SimStraggler, SyncsLongerThanTheElectionTimeout_StillLetEachPartitionElectALeader) {
  for (const std::uint64_t seed : seeds(3)) {
    Story s(Story::options(seed, 3, [](Options& o) {
      o.partitions = 4;
      o.timeout = seconds{25};
    }));
    ASSERT_TRUE(s.up() && s.at_level());
    s.world.run_for(seconds{15});
    s.world.crash(s.leader_up(), CrashKind::kProcess);
    const auto pass_one_sync = [&s] {
      for (const NodeId id : s.world.running()) s.world.hang_disk(id, milliseconds{1'300});
      s.world.run_for(milliseconds{1'300});
    };
    pass_one_sync();
    const NodeId at = *s.world.running().begin();
    for (int key = 0; key < 12; ++key) {
      const auto put = s.world.put(at, "k" + std::to_string(key), "v");
      while (!put->done()) pass_one_sync();
      const auto answer = s.finish(put);
      ASSERT_TRUE(answer) << key << ": " << answer.error().message();
    }
  }
}

TEST(SimStraggler, FormerLeaderFarBehind_StopsNoWrite_AndLeadsOnceItHasCaughtUp) {
  for (const bool is_preferred : {false, true}) {
    Story s(Story::options(1, 3, [is_preferred](Options& o) {
      o.election_timeout = seconds{1};
      o.leader_node = is_preferred ? 1 : 0;
    }));
    ASSERT_TRUE(s.up() && s.at_level());
    s.world.run_for(seconds{15});
    const NodeId away = s.leader_up(), other = s.other_than(away);
    fall_behind(s, away, other, 100, 250'000);
    for (int i = 0; i < 70; ++i, s.world.run_for(milliseconds{500})) {
      const Time begun = s.world.now();
      ASSERT_TRUE(s.put(other, "small", "v"));
      ASSERT_LT(s.world.now() - begun, milliseconds{400}) << i;
    }
    EXPECT_TRUE(s.world.run_until([&] { return s.world.leader() == away; }, seconds{300}));
  }
}

TEST(SimStraggler, ManyPartitionsCatchUpOverOneLink_TheMemberAnswersOrIsNotReady) {
  for (const std::size_t bytes : {10'000, 100'000}) {
    Story s(Story::options(1, 3, [](Options& o) {
      o.partitions = 32;
      o.leader_node = 1;
      o.election_timeout = seconds{1};
      o.watch_bytes_max = 0;
    }));
    ASSERT_TRUE(s.up() && s.at_level() && s.put(1, "a", "1"));
    s.world.run_for(seconds{15});
    fall_behind(s, 3, 1, static_cast<int>(20'000'000 / bytes), bytes);
    s.world.run_for(seconds{8});
    for (int i = 0; i < 5; ++i) {
      const bool was_ready = s.world.node(3).takes_requests();
      const std::string read = s.get(3, "a");
      EXPECT_TRUE(read == "1" || (!was_ready && bytes == 100'000)) << bytes << ": " << read;
    }
    EXPECT_TRUE(s.world.node(1).takes_requests() && s.world.node(2).takes_requests());
    s.world.run_for(seconds{60});
    EXPECT_EQ(s.reasons(), "");
  }
}

/// Each partition has one replica. A backup at node 1 is read slowly.
class SlowBackup : public Story {
 public:
  explicit SlowBackup(std::size_t nodes)
      : Story(Story::options(1, nodes, [](Options& o) {
          o.partitions = 3;
          o.replicas = 1;
        })) {
    for (NodeId id = 1; id <= nodes; ++id) world.set_disk_size(id, 1u << 30);
    EXPECT_TRUE(up() && at_level());
    for (int i = 0; i < 150; ++i)
      put_until_ok(1, "k" + std::to_string(i), std::string(50'000, 'v'));
    world.run_for(seconds{30});
  }

  void begin() {
    handle_ = finish(world.call<std::uint64_t>(1, [](Node& node, Callback<std::uint64_t> done) {
                node.backup(std::move(done));
              })).value();
  }
  bool reads_for(seconds span) {
    using Piece = std::optional<std::string>;
    const auto next = [this](Node& node, Callback<Piece> done) {
      node.backup_next(handle_, std::move(done));
    };
    for (const Time end = world.now() + span; world.now() < end; world.run_for(seconds{20}))
      if (!finish(world.call<Piece>(1, next))) return false;
    return true;
  }
  void make_disk_low(NodeId id) {
    // The node gives up some of its log and events, and another program takes that space too.
    for (int i = 0; i < 50; ++i, world.run_for(milliseconds{200}))
      world.set_disk_size(id, world.disk(id).used_bytes() + (1u << 20));
    EXPECT_TRUE(world.node(id).status().disk.full);
  }
  bool gave_way() { return world.recent_log().find("a backup was ended") != std::string::npos; }

 private:
  std::uint64_t handle_ = 0;
};

TEST(SimSlowBackup, StateThatAnotherNodeKeepsForIt_GivesWayToALowDisk) {
  SlowBackup s(3);
  const NodeId holder = s.world.leader(3) != 1 ? s.world.leader(3) : s.world.leader(2);
  ASSERT_TRUE(holder != 1 && holder != s.world.leader(1));
  s.begin();
  ASSERT_TRUE(s.reads_for(seconds{20}));
  s.make_disk_low(holder);
  ASSERT_TRUE(s.reads_for(seconds{40}));
  EXPECT_FALSE(s.gave_way());
  ASSERT_TRUE(s.reads_for(seconds{20}));
  EXPECT_TRUE(s.gave_way());
  EXPECT_FALSE(s.reads_for(seconds{600}));
}

TEST(SimSlowBackup, BegunOnALowDisk_GivesWayOnlyOnceItKeepsDeletedKeys) {
  SlowBackup s(1);
  s.make_disk_low(1);
  s.begin();
  ASSERT_TRUE(s.reads_for(seconds{100}));
  for (int i = 0; i < 150; ++i) ASSERT_TRUE(s.finish(s.world.remove(1, "k" + std::to_string(i))));
  EXPECT_FALSE(s.reads_for(seconds{100}));
  EXPECT_TRUE(s.put_until_ok(1, "more", "v"));
}

}  // namespace
}  // namespace cairn::kv::sim
