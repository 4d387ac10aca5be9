// Leaders go where the most nodes reach them and come to rest, and the status tells of the links.
#include <gmock/gmock.h>

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <vector>

#include "kv/command/requests/health.h"
#include "kv/node/hosting/peers/fitness.h"
#include "kv/node/hosting/peers/probation.h"
#include "kv/sim/run.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

using testing::HasSubstr;
using Leading = std::set<NodeId>;

class Linked : public Story {
 public:
  Linked(std::uint64_t seed, NodeId preferred, std::uint32_t partitions = 1, std::size_t nodes = 3,
         std::uint32_t replicas = 3)
      : Story(Story::options(seed, nodes,
                             [=](Options& o) {
                               o.partitions = partitions;
                               o.replicas = replicas;
                               o.leader_node = preferred;
                               o.lease_drift_ppm = 1'000;
                             })),
        partitions_(partitions) {
    up();
    world.run_for(seconds{15});
  }

  void cut(NodeId one, NodeId other) {
    world.network().cut(one, other);
    world.network().cut(other, one);
  }
  Leading leaders() {
    Leading all;
    for (raft::GroupId group = 1; group <= partitions_; ++group) all.insert(world.leader(group));
    return all;
  }
  raft::Term terms(NodeId at) {
    raft::Term sum = 0;
    for (const auto& group : world.node(at).groups()) sum += group.term;
    return sum;
  }
  bool is_ready(NodeId id) { return world.node(id).not_ready_reasons().empty(); }
  /// What a console that is served by this node shows.
  health::Report health_at(NodeId id) {
    const ClusterView view = ask(id, ClusterRequest{}).value();
    return health::assess(view, std::vector{world.node(id).status()});
  }
  std::string warnings(NodeId id) {
    std::string all;
    for (const NodeWarning& warning : world.node(id).status().warnings) all += warning.text + "\n";
    return all;
  }
  void burst(NodeId at, int values) {
    for (int i = 0; i < values; ++i)
      (void)world.put(at, "large" + std::to_string(i), std::string(250'000, 'v'));
  }

 private:
  std::uint32_t partitions_;
};

TEST(SimBrokenLinks, OneLinkBreaks_TheThirdNodeLeadsAgainstThePreference_AndAllServe) {
  for (const std::uint64_t seed : seeds(4)) {
    Linked s(seed, 1, 3);
    if (seed % 4 == 0) s.cut(1, 2);
    if (seed % 4 == 1) s.world.network().cut(1, 2);
    if (seed % 4 == 2) s.world.network().clog(2, 1);
    if (seed % 4 == 3) s.world.network().clog(1, 2);
    s.world.run_for(seconds{5});
    EXPECT_EQ(s.leaders(), Leading{3});
    Txn txn;
    for (int i = 0; i < 12; ++i) txn.then.push_back(TxnOp::put("k" + std::to_string(i), "v"));
    for (NodeId at = 1; at <= 3; ++at) {
      EXPECT_TRUE(s.is_ready(at)) << s.reasons();
      ASSERT_TRUE(s.ask(at, txn));
      for (int i = 0; i < 12; ++i) EXPECT_EQ(s.get(at % 3 + 1, "k" + std::to_string(i)), "v");
    }
    const raft::Term terms = s.terms(3);
    s.world.run_for(seconds{30});
    EXPECT_EQ(s.terms(3), terms);

    s.world.network().heal_all();
    s.world.network().unclog_all();
    s.world.run_for(seconds{15});
    EXPECT_EQ(s.leaders(), Leading{1});
  }
}

TEST(SimBrokenLinks, TheLinkWorksAgain_TheLeadersSpreadOutAgain) {
  Linked s(1, 0, 6);
  s.cut(1, 2);
  s.world.run_for(seconds{5});
  EXPECT_EQ(s.leaders(), Leading{3});
  s.world.network().heal_all();
  s.world.run_for(seconds{15});
  EXPECT_EQ(s.leaders(), (Leading{1, 2, 3}));
}

TEST(SimBrokenLinks, FollowersAreCutFromEachOther_EveryNodeNamesAndCountsTheLink) {
  Linked s(1, 3);
  EXPECT_EQ(s.health_at(3).failures_tolerated, 1);
  s.cut(1, 2);
  s.world.run_for(seconds{5});
  for (NodeId at = 1; at <= 3; ++at) {
    EXPECT_EQ(s.health_at(at).failures_tolerated, 0) << at;
    EXPECT_THAT(s.warnings(at), HasSubstr(at == 2 ? "the link from node 1 to node 2 is broken"
                                                  : "the link from node 2 to node 1 is broken"));
  }
  const ClusterView view = s.ask(3, ClusterRequest{}).value();
  std::multiset<std::string> states;
  for (const ReplicaView& replica : view.partitions.at(0).replicas) states.insert(replica.state);
  EXPECT_THAT(states, testing::ElementsAre("follower", "leader", "partly_linked"));
  s.world.network().heal_all();
  s.world.run_for(seconds{3});
  EXPECT_EQ(s.health_at(3).failures_tolerated, 1);
  EXPECT_EQ(s.warnings(3), "");
}

TEST(SimBrokenLinks, ANodeDiesOrFreezes_NoLinkIsBlamed_AndNoLeaderMoves) {
  for (const std::uint64_t seed : seeds(4)) {
    Linked s(seed, 3);
    const raft::Term terms = s.terms(3);
    s.world.run_for(milliseconds{seed * 230});
    seed % 2 == 0 ? s.world.crash(1, CrashKind::kPower) : s.world.pause(1, seconds{6});
    for (int look = 0; look < 60; ++look) {
      if (look == 30) s.world.start_all();
      s.world.run_for(milliseconds{200});
      ASSERT_EQ(s.warnings(2) + s.warnings(3), "");
    }
    EXPECT_EQ(s.terms(3), terms);
  }
}

TEST(SimBrokenLinks, NoOtherNodeCouldLead_TheNodeThatIsCutFromTheLeaderIsNotReady) {
  Linked s(1, 0, 1, 3, /*replicas=*/1);
  const NodeId leader = s.leader_up(), other = s.other_than(leader), third = 6 - leader - other;
  s.cut(leader, other);
  s.world.run_for(seconds{5});
  EXPECT_FALSE(s.is_ready(other));
  EXPECT_TRUE(s.is_ready(third)) << s.reasons();
  EXPECT_TRUE(s.put(third, "k", "v"));
  s.world.network().heal_all();
  s.ready(seconds{5});
}

TEST(SimBrokenLinks, TheLeadersLinksTurnThinDuringABurst_TheOthersTakeOver) {
  for (const std::uint64_t seed : seeds(2)) {
    Linked s(seed, 3);
    for (const NodeId to : {1, 2}) s.world.network().set_rate(3, to, 125'000);
    s.burst(3, 16);
    s.world.run_for(seconds{10});
    EXPECT_NE(s.world.leader(), 3u);
    EXPECT_TRUE(s.finish(s.world.put(1, "k", "v", {.timeout = seconds{1}})));
    EXPECT_THAT(s.warnings(1), HasSubstr("the link from node 3 to node 1 is seconds behind"));
    EXPECT_FALSE(s.is_ready(3));
    s.ready(seconds{40});
  }
}

TEST(SimBrokenLinks, AllLinksAreThin_ALongBurstCausesNoElection) {
  Linked s(1, 3);
  s.world.network().set_links({milliseconds{1}, 125'000});
  const raft::Term terms = s.terms(1);
  s.burst(3, 6);
  for (int second = 0; second < 16; ++second) {
    s.world.run_for(seconds{1});
    EXPECT_EQ(s.warnings(1), "");
  }
  EXPECT_EQ(s.terms(1), terms);
}

TEST(SimBrokenLinks, ABusyLeadersClockIsSetBack_ItsLinksAreNotCalledThin) {
  Linked s(1, 3);
  const raft::Term terms = s.terms(1);
  s.world.set_wall_offset(3, -60'000);
  for (int i = 0; i < 40; ++i) {
    ASSERT_TRUE(s.put(3, "k", std::string(20'000, 'v')));
    s.world.run_for(milliseconds{250});
  }
  EXPECT_THAT(s.warnings(1), testing::Not(HasSubstr("the link")));
  EXPECT_EQ(s.terms(1), terms);
}

TEST(SimBrokenLinks, LargePacketsVanishAtTheLeader_TheOthersTakeOver_EvenWhileIdle) {
  Linked s(1, 3);
  for (const NodeId other : {1, 2}) {
    s.world.network().limit_packets(3, other, 1'400);
    s.world.network().limit_packets(other, 3, 1'400);
  }
  s.world.run_for(seconds{10});
  EXPECT_THAT(s.warnings(1), HasSubstr("carries small messages, but loses large ones"));
  const raft::Term terms = s.terms(1);
  for (int i = 0; i < 30; ++i) {
    ASSERT_TRUE(s.put(1 + i % 2, "k", std::string(4'000, 'v')));
    EXPECT_FALSE(s.is_ready(3));
    s.world.run_for(seconds{1});
  }
  EXPECT_EQ(s.terms(1), terms);
}

TEST(SimBrokenLinks, RandomRuns_BreakLinksForGood) {
  RunRequest request{.profile = "small", .length = milliseconds{500}};
  // A run leaves its links alone if it ends with fewer than three sound nodes.
  std::uint64_t broken = 0;
  for (int runs = 0; runs < 20 && broken == 0; ++runs, ++request.seed) {
    while (!draw_plan(request).value().breaks_links) ++request.seed;
    const RunResult result = run(request);
    EXPECT_EQ(result.failure, "") << "seed " << request.seed;
    broken = result.probes.at("links-broken-for-good");
  }
  EXPECT_EQ(broken, 1u);
}

TEST(SimLeadersRest, APreferredLeaderKeepsStallingOrCrashing_ItSoonLeadsNoMore) {
  for (const bool crashes : {false, true}) {
    Linked s(1, 3);
    int led = 0;
    for (int round = 0; round < 8; ++round) {
      led += s.world.leader() == 3 ? 1 : 0;
      crashes ? s.world.crash(3, CrashKind::kPower) : s.world.pause(3, seconds{3});
      s.world.run_for(seconds{3});
      s.world.start_all();
      s.world.run_for(seconds{13});
    }
    EXPECT_LE(led, 4);
    EXPECT_TRUE(s.world.run_until([&] { return s.world.leader() == 3; }, seconds{60}));
  }
}

TEST(SimLeadersRest, ANodePauses_ItLeadsAgain_LaterEachTime_AndAnOperatorsChoiceStays) {
  Linked s(1, 0, 3);
  const auto time_until_it_leads_again = [&s] {
    s.world.pause(3, seconds{1});
    s.world.run_for(seconds{2});
    EXPECT_FALSE(s.leaders().contains(3));
    const Time lost = s.world.now();
    EXPECT_TRUE(s.world.run_until([&] { return s.leaders() == Leading{1, 2, 3}; }, seconds{120}));
    s.world.run_for(seconds{1});
    return s.world.now() - lost;
  };
  ASSERT_LT(time_until_it_leads_again(), seconds{30});
  time_until_it_leads_again();
  time_until_it_leads_again();
  EXPECT_GT(time_until_it_leads_again(), seconds{45});

  const NodeId chosen = s.other_than(s.world.leader(1));
  ASSERT_TRUE(s.ask(1, MoveLeaderRequest{0, chosen}));
  s.world.run_for(seconds{120});
  EXPECT_EQ(s.world.leader(1), chosen);
}

TEST(SimLeadersRest, ALinkKeepsBreaking_ItsEndsSoonAskForTheirPartitionsNoMore) {
  Linked s(1, 0, 3);
  int spread = 0;
  for (int round = 0; round < 6; ++round) {
    s.cut(1, 2);
    s.world.run_for(seconds{5});
    s.world.network().heal_all();
    s.world.run_for(seconds{15});
    spread += s.leaders() != Leading{3} ? 1 : 0;
  }
  EXPECT_EQ(spread, 2) << "after probations of 5 and 10 s";
}

/// The medium disk is about as good as either of the others, but the slow one is worse than the
/// fast one. Node 3 is preferred, and then the zone of node 2.
TEST(SimLeadersRest, ANodeAndAZoneArePreferred_AndTheDisksAreUnequal_TheLeadStays) {
  constexpr std::int64_t kFast = 1, kMedium = 35, kSlow = 100;
  WorldOptions options = Story::options(1, 3, [](Options& o) {
    o.partitions = 3;
    o.zone = "zone-" + std::to_string(o.node_id);
    o.leader_node = 3;
    o.leader_zone = "zone-2";
  });
  options.log = {Time(50), Time(50)};  // The nodes can measure only a fixed cost.
  std::array disks{kFast, kMedium, kSlow};
  do {
    SCOPED_TRACE(testing::PrintToString(disks));
    Story s(options);
    ASSERT_TRUE(s.up());
    for (NodeId id = 1; id <= 3; ++id) s.world.slow_down(id, World::Part::kLog, disks[id - 1]);
    const auto terms_after = [&s](seconds span) {
      for (int i = 0; i < span / milliseconds{50}; ++i, s.world.run_for(milliseconds{50}))
        (void)s.world.put(1, "k" + std::to_string(i % 20), "v");
      std::vector<raft::Term> terms;
      for (const auto& group : s.world.node(1).groups()) terms.push_back(group.term);
      return terms;
    };
    const auto settled = terms_after(seconds{30});
    EXPECT_EQ(terms_after(seconds{40}), settled);
    for (raft::GroupId group = 1; group <= 3; ++group)
      EXPECT_EQ(s.world.leader(group), disks[2] == kSlow ? 2u : 3u);
  } while (std::ranges::next_permutation(disks).found);
}

TEST(SimLeadersRest, DisksFallIntoClasses) {
  EXPECT_EQ(slowness_of(milliseconds{11}, milliseconds{3}), 0);
  EXPECT_EQ(slowness_of(milliseconds{12}, milliseconds{3}), 1);
  EXPECT_EQ(slowness_of(milliseconds{48}, milliseconds{3}), 2);
  EXPECT_EQ(slowness_of(milliseconds{3}, Time(100)), 0) << "it is not 3 ms slower";
  EXPECT_EQ(slowness_of(milliseconds{50}, Time(0)), 0) << "no disk is known";
}

TEST(SimLeadersRest, AProbationDoubles_UpToTenMinutes_AndIsForgotten) {
  Probation probation;
  Time now = seconds{1};
  for (const int length : {5, 10, 20, 40, 80, 160, 320, 600, 600}) {
    probation.failed(now);
    probation.failed(now += seconds{1});
    EXPECT_FALSE(probation.is_over(now + seconds{length - 1}));
    EXPECT_TRUE(probation.is_over(now += seconds{length}));
  }
  probation.failed(now + std::chrono::hours{1});
  EXPECT_EQ(probation.length(), seconds{5});
}

}  // namespace
}  // namespace cairn::kv::sim
