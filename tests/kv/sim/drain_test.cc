// A node is drained before it is stopped: others lead, nobody waits, and it gets its partitions
// back.
#include "tests/kv/sim/member_story.h"

namespace cairn::kv::sim {
namespace {

std::size_t leads(Story& story, NodeId node) {
  return story.world.node(node).status().leads.size();
}

TEST(SimDrain, OthersLead_WritesGoOn_AndItGetsItsPartitionsBack) {
  for (const std::uint64_t seed : seeds(5)) {
    Story story(seed, 3, [](Options& o) { o.partitions = 6; });
    ASSERT_TRUE(story.up());
    ASSERT_TRUE(story.world.run_until([&] { return leads(story, 2) > 0; }, seconds{30}));
    story.world.node(2).drain(true);
    ASSERT_TRUE(story.world.run_until([&] { return leads(story, 2) == 0; }, seconds{5}));
    const std::vector<std::string> drained{"draining: other nodes lead its partitions"};
    EXPECT_TRUE(story.world.run_until(
        [&] { return story.world.node(2).not_ready_reasons() == drained; }, seconds{5}));
    for (int i = 0; i < 30; ++i) {
      EXPECT_TRUE(story.put(2, "k" + std::to_string(i), "v")) << "it still serves";
      story.world.run_for(milliseconds{300});
      EXPECT_EQ(leads(story, 2), 0u);
    }
    story.world.node(2).drain(false);
    ASSERT_TRUE(story.ready());
    EXPECT_TRUE(story.world.run_until([&] { return leads(story, 2) > 0; }, seconds{30}));
  }
}

TEST(SimDrain, ThoseThatStayGiveLeadershipBack_TheNodeThatLeavesMakesTheChange) {
  for (const std::uint64_t seed : seeds(5)) {
    MemberStory story(seed, 3, [](Options& o) { o.partitions = 6; });
    ASSERT_TRUE(story.up());
    story.world.node(2).drain(true);
    story.world.node(3).drain(true);
    ASSERT_TRUE(story.world.run_until([&] { return leads(story, 1) == 6; }, seconds{30}))
        << "two nodes that drain must not hand a partition to and fro";
    story.change_for_sure(2, removing(1));
    const auto has_left = [&] { return story.membership(2, 1) != "leaving"; };
    story.world.run_for(seconds{1});
    EXPECT_TRUE(story.world.run_until(has_left, seconds{20}));
    EXPECT_EQ(story.replicas(2, 5).size(), 2u);
  }
}

TEST(SimDrain, NobodyCanTakeOver_ItLeadsOn) {
  Story story(1, 3);
  ASSERT_TRUE(story.up());
  story.world.crash(2, CrashKind::kProcess);
  story.world.crash(3, CrashKind::kProcess);
  story.world.run_for(seconds{3});
  story.world.node(1).drain(true);
  story.world.run_for(seconds{3});
  ASSERT_TRUE(story.world.start(2));
  EXPECT_TRUE(story.put_until_ok(1, "k", "v"));
  EXPECT_TRUE(story.world.run_until([&] { return leads(story, 1) == 0; }, seconds{10}))
      << "as soon as somebody can";
}

}  // namespace
}  // namespace cairn::kv::sim
