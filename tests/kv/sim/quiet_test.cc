// Idle groups are quiet, and yet a node that is gone is noticed as soon as ever.
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

TEST(SimQuiet, ManyIdleGroups_CostAFrameAHeartbeatForAll) {
  for (const std::uint64_t seed : seeds(2)) {
    Story story(seed, 3, [](Options& o) { o.partitions = 24; });
    ASSERT_TRUE(story.up());
    story.world.run_for(seconds{5});
    const Network::Counters before = story.world.network().counters();
    story.world.run_for(seconds{10});
    const Network::Counters after = story.world.network().counters();
    // Six pairs, twenty heartbeats a second, and the gossip, ping and reply of each second.
    EXPECT_LE(after.frames - before.frames, 6u * (200 + 30) + 100);
    EXPECT_LE(after.bytes - before.bytes, 6u * 200 * 150 + 6u * 10 * 2'000);
    ASSERT_TRUE(story.put(2, "k", "v"));
    EXPECT_EQ(story.get(3, "k"), "v");
  }
}

TEST(SimQuiet, AThousandPartitions_AllNodesRestart_NoStorm) {
  Story story(1, 3, [](Options& o) { o.partitions = 1'000; });
  const auto all_led = [&](seconds within) {
    const Time end = story.world.now() + within;
    while (story.world.now() < end) {  // not looked at after each event: that is what costs
      story.world.run_for(milliseconds{100});
      std::size_t leaders = 0;
      for (const NodeId id : story.world.running())
        for (const auto& group : story.world.node(id).groups()) leaders += group.serves ? 1 : 0;
      if (leaders == 1'001) return true;
    }
    return false;
  };
  story.world.start_all();
  ASSERT_TRUE(all_led(seconds{30}));
  for (const NodeId id : {1, 2, 3}) story.world.crash(id, CrashKind::kPower);
  const Network::Counters before = story.world.network().counters();
  story.world.start_all();
  const Time begun = story.world.now();
  ASSERT_TRUE(all_led(seconds{30}));
  const Network::Counters after = story.world.network().counters();
  RecordProperty("ms", static_cast<int>((story.world.now() - begun).count() / 1000));
  RecordProperty("frames", static_cast<int>(after.frames - before.frames));
  RecordProperty("bytes", static_cast<int>(after.bytes - before.bytes));
  EXPECT_LT(after.frames - before.frames, 5'000u) << "a frame carries what many groups say";
  ASSERT_TRUE(story.put(2, "k", "v"));
}

TEST(SimQuiet, NobodyAsksAnything_NodesWakeForHeartbeatsAlone) {
  for (const std::uint64_t seed : seeds(2)) {
    Story story(seed);
    ASSERT_TRUE(story.up());
    story.world.run_for(seconds{5});
    const std::uint64_t before = story.world.events();
    story.world.run_for(seconds{10});
    // A heartbeat of one node: its timer and its task, two frames that arrive, and two that are
    // read.
    EXPECT_LE(story.world.events() - before, 3u * 20 * 10 * 6 + 1'200) << "upkeep and gossip";
  }
}

TEST(SimQuiet, TheLeadersNodeStandsStill_AnotherLeadsSoon) {
  // Its connections stay open: only its silence tells.
  for (const std::uint64_t seed : seeds(6)) {
    Story story(seed);
    ASSERT_TRUE(story.up());
    ASSERT_TRUE(story.put(1, "k", "before"));
    story.world.run_for(seconds{5});
    const NodeId gone = story.leader_up();
    ASSERT_NE(gone, 0u);
    story.world.stall(gone, seconds{20});
    const Time stalled = story.world.now();
    const NodeId other = story.other_than(gone);
    ASSERT_TRUE(story.put_until_ok(other, "k", "after"));
    EXPECT_LT(story.world.now() - stalled, seconds{3});
    EXPECT_EQ(story.get(other, "k"), "after");
  }
}

TEST(SimQuiet, TheLeadersNodeLosesPower_AnotherLeadsSoon) {
  for (const std::uint64_t seed : seeds(6)) {
    Story story(seed);
    ASSERT_TRUE(story.up());
    story.world.run_for(seconds{5});
    const NodeId gone = story.leader_up();
    ASSERT_NE(gone, 0u);
    story.world.crash(gone, CrashKind::kPower);
    const Time crashed = story.world.now();
    ASSERT_TRUE(story.put_until_ok(story.other_than(gone), "k", "after"));
    EXPECT_LT(story.world.now() - crashed, seconds{3});
    ASSERT_TRUE(story.world.start(gone));
    ASSERT_TRUE(story.ready());
    story.converge();
  }
}

}  // namespace
}  // namespace cairn::kv::sim
