// What a node offers, whom it refuses, and which commands it holds back.
// tests/kv/sim/upgrade_test.cc shows how leaders raise the level.
#include <gmock/gmock.h>

#include <cstdint>
#include <string>

#include "kv/node/hosting/peers/feature_levels.h"
#include "tests/kv/node/bench.h"

namespace cairn::kv {
namespace {

class FeatureLevelsTest : public test::Bench {
 protected:
  FeatureLevelsTest() {
    for (const NodeNumber id : {1u, 2u}) record.nodes.emplace_back().id = id;
  }
  FeatureLevels limited_to(std::uint32_t limit) {
    const auto is_connected = [this](const ClusterNode&) { return peer_connected; };
    return {1, limit, record, is_connected, loop, runtime.lines()};
  }
  static net::Hello peer_offering(FeatureLevel level) {
    net::Hello hello;
    hello.node = 2;
    hello.feature_level = level;
    return hello;
  }
  static std::string refusal(FeatureLevels& levels, FeatureLevel needed) {
    Command command;
    command.level = needed;
    const auto refused = levels.admit(command, nullptr);
    return refused ? refused->detail : "none";
  }

  ClusterRecord record;
  bool peer_connected = true;
};

TEST_F(FeatureLevelsTest, ALimitOnlyLowersTheOffer) {
  EXPECT_EQ(limited_to(0).offered(), kNewestLevel);
  EXPECT_EQ(limited_to(65'537).offered(), kNewestLevel);
  FeatureLevels held = limited_to(kTenthLevel);
  EXPECT_THAT(refusal(held, kNewestLevel), testing::HasSubstr("node 1 offers 10"));
}

TEST_F(FeatureLevelsTest, APeerOfLevel10IsLetInAndHoldsBackOnlyNewerCommands) {
  FeatureLevels levels = limited_to(0);
  EXPECT_TRUE(levels.refuses(peer_offering(kNinthLevel)));
  EXPECT_FALSE(levels.refuses(peer_offering(kTenthLevel)));
  levels.connected(peer_offering(kTenthLevel));
  EXPECT_EQ(refusal(levels, kTenthLevel), "none");
  EXPECT_THAT(refusal(levels, kNewestLevel), testing::HasSubstr("node 2 offers 10"));
  levels.connected(peer_offering(kNewestLevel));
  EXPECT_EQ(refusal(levels, kNewestLevel), "none");
}

TEST_F(FeatureLevelsTest, APeerThatIsAwayIsLeftToTheLeader) {
  FeatureLevels levels = limited_to(0);
  levels.connected(peer_offering(kTenthLevel));
  peer_connected = false;
  EXPECT_EQ(refusal(levels, kNewestLevel), "none");
}

TEST_F(FeatureLevelsTest, FoundersOffers_CountWhileTheyConnectAgain_UnlessOneIsLowered) {
  FeatureLevels levels = limited_to(0);
  levels.connected(peer_offering(kNewestLevel));
  peer_connected = false;
  EXPECT_EQ(levels.agreed(), kFirstLevel) << "the cluster is not founded yet";
  levels.attach(nullptr);
  EXPECT_EQ(levels.agreed(), kNewestLevel);
  levels.connected(peer_offering(kTenthLevel));
  levels.connected(peer_offering(kNewestLevel));
  EXPECT_EQ(levels.agreed(), kTenthLevel);
}

}  // namespace
}  // namespace cairn::kv
