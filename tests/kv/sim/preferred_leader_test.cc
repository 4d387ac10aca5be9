// Who leads: draining and fitness, then an operator's move, then the preference, then the ring.
#include <set>
#include <string>

#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

using Nodes = std::set<NodeId>;
constexpr std::uint32_t kPartitions = 6;

/// Nodes 1 and 2 are in the west, and node 3 is in the east.
class Preferring : public Story {
 public:
  Preferring(NodeId node, const std::string& zone)
      : Story(Story::options(1, 3, [=](Options& o) {
          o.partitions = kPartitions;
          o.zone = o.node_id == 3 ? "east" : "west";
          o.leader_node = node;
          o.leader_zone = zone;
        })) {
    up();
    settle();
  }
  void settle() { world.run_for(seconds{15}); }
  Nodes leaders() {
    Nodes all;
    for (raft::GroupId group = 1; group <= kPartitions; ++group) all.insert(world.leader(group));
    return all;
  }
  void restart(NodeId id) {
    ASSERT_TRUE(world.stop(id));
    ASSERT_TRUE(up());
    settle();
  }
};

TEST(SimPreferredLeader, TheZoneLeads_AlsoAfterAnotherNodeRestarts) {
  Preferring story(0, "west");
  EXPECT_EQ(story.leaders(), (Nodes{1, 2}));
  const raft::Term term = story.world.node(1).groups().at(1).term;
  story.restart(3);
  EXPECT_EQ(story.leaders(), (Nodes{1, 2}));
  EXPECT_EQ(story.world.node(1).groups().at(1).term, term);
}

TEST(SimPreferredLeader, TheNodeGoesBeforeItsZone_WhichStandsInForIt) {
  Preferring story(2, "west");
  EXPECT_EQ(story.leaders(), Nodes{2});
  story.world.crash(2, CrashKind::kPower);
  story.settle();
  EXPECT_EQ(story.leaders(), Nodes{1});
  ASSERT_TRUE(story.up());
  story.settle();
  EXPECT_EQ(story.leaders(), Nodes{2});
}

TEST(SimPreferredLeader, DrainingGoesFirst) {
  Preferring story(3, "");
  EXPECT_EQ(story.leaders(), Nodes{3});
  ASSERT_TRUE(story.ask(3, DrainRequest{}));
  story.settle();
  EXPECT_FALSE(story.leaders().contains(3));
  ASSERT_TRUE(story.ask(3, DrainRequest{.on = false}));
  story.settle();
  EXPECT_EQ(story.leaders(), Nodes{3});
}

TEST(SimPreferredLeader, AMoveHolds_UntilThePreferenceChanges) {
  Preferring story(3, "");
  ASSERT_TRUE(story.ask(2, MoveLeaderRequest{0, 1}));
  story.restart(3);
  EXPECT_EQ(story.world.leader(1), 1u);
  EXPECT_EQ(story.world.leader(2), 3u);
  for (NodeId id = 1; id <= 3; ++id)
    story.world.node(id).reconfigure([](Options& o) { o.leader_node = 2; });
  story.settle();
  EXPECT_EQ(story.leaders(), Nodes{2});
}

TEST(SimPreferredLeader, AMoveOutlastsTheRestartOfTheRingsFavourite) {
  Preferring story(0, "");
  const NodeId favourite = story.world.leader(1), chosen = story.other_than(favourite);
  ASSERT_TRUE(story.ask(favourite, MoveLeaderRequest{0, chosen}));
  story.restart(favourite);
  EXPECT_EQ(story.world.leader(1), chosen);
}

TEST(SimPreferredLeader, APreferenceForNobody_GetsAWarning) {
  Preferring story(9, "West");
  const auto warnings = story.world.node(1).status().warnings;
  ASSERT_EQ(warnings.size(), 2u);
  EXPECT_TRUE(warnings[0].text.starts_with("leader_node is 9, which is no voting member"));
  EXPECT_TRUE(warnings[1].text.starts_with("leader_zone is West, which has no voting member"));
  EXPECT_EQ(story.leaders(), (Nodes{1, 2, 3}));
}

}  // namespace
}  // namespace cairn::kv::sim
