#include "kv/cluster/placement/healing.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <ranges>
#include <set>

#include "kv/cluster/placement/cluster_change.h"
#include "kv/cluster/placement/resharding.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;
using enum Prospect::State;

/// A cluster whose nodes have been up for an hour, and which replaces after ten minutes.
class Watched {
 public:
  /// Each letter of `zones` is the zone of a node.
  Watched(NodeNumber nodes, std::uint32_t partitions, std::string_view zones = "") {
    record.epoch = record.cluster_id = 1;
    record.replicas = 3;
    for (NodeNumber id = 1; id <= nodes; ++id) {
      record.nodes.push_back({id, 0, id, "db:" + std::to_string(id)});
      if (!zones.empty()) record.nodes.back().zone = {zones[id - 1]};
      facts.nodes[id].for_time = 1h;
    }
    record.groups.resize(partitions + 1);
    place_groups(record);
    facts.replace_after = 10min;
    facts.groups.resize(record.groups.size());
  }

  void down(NodeNumber node, std::chrono::milliseconds time) {
    facts.nodes[node] = {false, time, time};
  }
  void up(NodeNumber node, std::chrono::milliseconds time) { facts.nodes[node] = {true, time, 1h}; }
  /// Returns false if the planner proposes nothing.
  bool step() {
    const std::optional<ClusterRecord> next = plan_healing(record, facts).next;
    if (!next) return false;
    EXPECT_EQ(next->epoch, record.epoch + 1);
    EXPECT_EQ(decode_cluster_record(encode_cluster_record(*next)).value(), *next);
    EXPECT_EQ(set_cluster_command(*next).level, kHealingLevel);
    record = *next;
    return true;
  }
  Prospect of(NodeNumber node) const {
    const std::vector<Prospect> all = plan_healing(record, facts).prospects;
    const auto found = std::ranges::find(all, node, &Prospect::node);
    return found != all.end() ? *found : Prospect{};
  }
  int held_by(NodeNumber node) const {
    int held = 0;
    for (raft::GroupId group = 1; group < record.groups.size(); ++group)
      held += record.wants(group, record.node(node)->member()) ? 1 : 0;
    return held;
  }
  int spread_of_replicas() const {
    std::set<int> held;
    for (const ClusterNode& node : record.nodes) held.insert(held_by(node.id));
    return *held.rbegin() - *held.begin();
  }

  ClusterRecord record;
  HealingFacts facts;
};

TEST(Healing, ADeadNode_IsReplacedWhenItsTimeIsUp_AndNothingElseMoves) {
  Watched cluster(5, 10);
  const ClusterRecord before = cluster.record;
  cluster.down(5, 9min);
  EXPECT_FALSE(cluster.step());
  EXPECT_EQ(cluster.of(5).state, kWaiting);
  EXPECT_EQ(cluster.of(5).due_in, 1min);

  cluster.down(5, 10min);
  ASSERT_TRUE(cluster.step());
  EXPECT_EQ(cluster.held_by(5), 0);
  EXPECT_TRUE(cluster.record.node(5)->vacated);
  for (raft::GroupId group = 1; group <= 10; ++group) {
    EXPECT_EQ(cluster.record.groups[group].voters.size(), 3u);
    for (const raft::NodeId voter : before.groups[group].voters)
      EXPECT_EQ(cluster.record.wants(group, voter), voter != 5);
  }
  EXPECT_FALSE(cluster.step());
  EXPECT_EQ(cluster.of(5).state, kVacated);
}

TEST(Healing, TheMetadataGroup_TakesASpareNode_OrShrinksToThree) {
  Watched cluster(6, 1);
  for (const auto& [node, voters] : {std::pair{1u, 5u}, {2u, 4u}, {3u, 3u}}) {
    cluster.down(node, 10min);
    ASSERT_TRUE(cluster.step());
    EXPECT_EQ(cluster.record.groups[kMetadataGroup].voters.size(), voters);
    EXPECT_FALSE(cluster.record.wants(kMetadataGroup, node));
  }
  cluster.down(4, 1h);
  EXPECT_FALSE(cluster.step());
  EXPECT_EQ(cluster.of(4).reason, "there is no spare node");
}

TEST(Healing, AMetadataGroupThatShrinks_StillSurvivesAnyZone) {
  Watched cluster(5, 5, "abcab");
  cluster.down(5, 10min);
  ASSERT_TRUE(cluster.step());
  std::multiset<std::string> zones;
  for (const raft::NodeId voter : cluster.record.groups[kMetadataGroup].voters)
    zones.insert(cluster.record.node(voter)->zone);
  EXPECT_EQ(zones, (std::multiset<std::string>{"a", "b", "c"}));
}

TEST(Healing, WhenOff_ItSaysSo) {
  Watched cluster(5, 10);
  cluster.down(5, 1h);
  cluster.facts.replace_after = 0s;
  EXPECT_FALSE(cluster.step());
  EXPECT_EQ(cluster.of(5).state, kOff);
}

TEST(Healing, AnotherFailure_PutsItOff_AndThenOneGoesAfterTheOther) {
  Watched cluster(9, 18);
  cluster.down(8, 12min);
  cluster.down(9, 4min);
  EXPECT_FALSE(cluster.step());
  EXPECT_EQ(cluster.of(8).due_in, 6min);
  EXPECT_EQ(cluster.of(8).reason, "node 9 has failed too recently");

  cluster.down(9, 10min);
  const ClusterRecord before = cluster.record;
  ASSERT_TRUE(cluster.step());
  EXPECT_FALSE(cluster.record.node(9)->vacated);
  cluster.facts.groups[1].state = GroupHealth::State::kMoving;
  EXPECT_FALSE(cluster.step());
  EXPECT_EQ(cluster.of(9).reason, "other replicas are still moving");
  cluster.facts.groups[1].state = GroupHealth::State::kBlocked;
  ASSERT_TRUE(cluster.step());
  for (raft::GroupId group = 1; group <= 18; ++group) {
    const bool lost_both = before.wants(group, 8) && before.wants(group, 9);
    EXPECT_EQ(cluster.record.wants(group, 8), lost_both);
    EXPECT_EQ(cluster.record.wants(group, 9), lost_both);
  }
}

TEST(Healing, AFlappingNode_PutsItOffOnlyUntilTwiceTheTime_AndGetsNothing) {
  Watched cluster(6, 6);
  cluster.facts.nodes[5] = {true, 1min, 2min};
  cluster.down(6, 19min);
  EXPECT_FALSE(cluster.step());
  EXPECT_EQ(cluster.of(6).due_in, 1min);
  const int on_flapping = cluster.held_by(5);
  cluster.down(6, 20min);
  ASSERT_TRUE(cluster.step());
  EXPECT_EQ(cluster.held_by(6), 0);
  EXPECT_EQ(cluster.held_by(5), on_flapping);
}

TEST(Healing, ANewMemberThatNeverComes_PutsItOffOnlyUntilTwiceTheTime) {
  Watched cluster(5, 10);
  cluster.record = with_change(cluster.record, {.add = {{6, "db:6"}}}).value();
  for (raft::GroupId group = 0; group <= 10; ++group)
    if (cluster.record.wants(group, cluster.record.node(6)->member()))
      cluster.facts.groups[group].state = GroupHealth::State::kBlocked;
  cluster.down(5, 1h);
  cluster.down(6, 19min);
  EXPECT_FALSE(cluster.step());
  cluster.down(6, 20min);
  while (cluster.step()) continue;
  EXPECT_EQ(cluster.held_by(5), 0);
}

TEST(Healing, AStuckMove_TriesEachSpareInTurn_AndVacatesNobody) {
  Watched cluster(6, 1);
  std::set<NodeNumber> tried;
  for (int attempt = 0; attempt < 4; ++attempt) {
    const NodeNumber taker = cluster.record.groups[1].voters.back();
    EXPECT_TRUE(tried.insert(taker).second);
    for (auto& [node, health] : cluster.facts.nodes)
      if (health.stuck_ago) *health.stuck_ago += 10min;
    cluster.facts.nodes[taker].stuck_ago = 0s;
    cluster.facts.groups[1] = {GroupHealth::State::kBlocked, 0, taker};
    ASSERT_TRUE(cluster.step());
    EXPECT_FALSE(cluster.record.node(taker)->vacated);
    EXPECT_FALSE(cluster.step()) << "the leader's report is of the old plan";
  }
}

TEST(Healing, AGroupWithoutALeader_Stays) {
  Watched cluster(6, 1);
  const NodeNumber holder = cluster.record.groups[1].voters.back();
  cluster.down(holder, 1h);
  cluster.facts.groups[1].state = GroupHealth::State::kLeaderless;
  while (cluster.step()) continue;
  EXPECT_EQ(cluster.held_by(holder), 1);
  EXPECT_EQ(cluster.of(holder).reason, "their groups have no majority");
}

TEST(Healing, Zones_KeepTheReplicasApart) {
  Watched cluster(6, 6, "aabbcc");
  cluster.down(5, 1h);
  ASSERT_TRUE(cluster.step());
  EXPECT_EQ(cluster.held_by(6), 6);
  cluster.down(6, 1h);
  while (cluster.step()) continue;
  EXPECT_EQ(cluster.held_by(6), 6);
  EXPECT_EQ(cluster.of(6).reason, "every spare node would put too many replicas into one zone");
}

TEST(Healing, ADiskWithoutRoom_GetsNothing) {
  Watched cluster(5, 10);
  for (std::size_t group = 1; group <= 10; ++group) cluster.facts.groups[group].bytes = 100 << 20;
  for (auto& [node, health] : cluster.facts.nodes) health.room = 150 << 20;
  cluster.down(5, 1h);
  const int on_first = cluster.held_by(1), on_dead = cluster.held_by(5);
  while (cluster.step()) continue;
  EXPECT_EQ(cluster.held_by(5), on_dead);
  EXPECT_EQ(cluster.of(5).reason, "the spare nodes have too little free space");
  for (const NodeNumber node : {2, 3, 4}) cluster.facts.nodes[node].room = 10ull << 30;
  ASSERT_TRUE(cluster.step());
  EXPECT_EQ(cluster.held_by(5), 0);
  EXPECT_EQ(cluster.held_by(1), on_first);
}

TEST(Healing, AnOperatorsChange_GoesFirst_AndLeavesTheVacatedNodeOut) {
  Watched cluster(5, 10);
  const ClusterRecord whole = cluster.record;
  const MemberChange adding{.add = {{6, "db:6"}}};
  cluster.down(5, 1h);
  cluster.up(6, 1h);
  cluster.record = with_change(whole, adding).value();
  EXPECT_FALSE(cluster.step());
  EXPECT_EQ(cluster.of(5).reason, "a change of members goes first");

  cluster.record = whole;
  ASSERT_TRUE(cluster.step());
  cluster.record = with_change(cluster.record, adding).value();
  EXPECT_EQ(cluster.held_by(5), 0);
  EXPECT_EQ(cluster.held_by(6), 6);
}

TEST(Healing, ANodeThatDiesWhileItRejoins_IsReplacedToo) {
  Watched cluster(5, 10);
  cluster.record = with_rejoined(cluster.record, 5, 55).value();
  cluster.down(5, 1h);
  EXPECT_TRUE(cluster.step());
}

TEST(Healing, AReturnedNode_GetsItsShareOnceItHasStayedUp) {
  Watched cluster(5, 10);
  cluster.down(5, 1h);
  ASSERT_TRUE(cluster.step());
  cluster.up(5, 9min);
  EXPECT_FALSE(cluster.step());
  EXPECT_EQ(cluster.of(5).state, kReturning);
  cluster.up(5, 10min);
  ASSERT_TRUE(cluster.step());
  EXPECT_EQ(cluster.spread_of_replicas(), 0);
  EXPECT_TRUE(cluster.record.wants(kMetadataGroup, 5));
  EXPECT_FALSE(cluster.step());
}

TEST(Healing, AReturnedNode_IsTheSpareForTheNextFailure) {
  Watched cluster(4, 4);
  cluster.down(4, 1h);
  ASSERT_TRUE(cluster.step());
  cluster.down(3, 1h);
  EXPECT_FALSE(cluster.step());
  cluster.up(4, 10min);
  while (cluster.step()) continue;
  EXPECT_EQ(cluster.held_by(3), 0);
  EXPECT_EQ(cluster.held_by(4), 4);
  EXPECT_FALSE(cluster.record.node(4)->vacated);
}

TEST(EvenPlacement, ANewClusterEvensOutOnce_AndOneWithDataStays) {
  Watched cluster(9, 18);
  ASSERT_GT(cluster.spread_of_replicas(), 1);
  EXPECT_FALSE(with_even_placement(cluster.record, 1ull << 30));
  cluster.record = with_even_placement(cluster.record, 0).value();
  EXPECT_EQ(cluster.spread_of_replicas(), 0);
  EXPECT_TRUE(cluster.record.settled()) << "an operator's change would be refused";
  EXPECT_FALSE(with_even_placement(cluster.record, 0));
  EXPECT_FALSE(with_even_placement(Watched(5, 1).record, 0));
}

TEST(EvenPlacement, IdleGroups_FollowTheServingOnes) {
  Watched cluster(5, 5);
  const ClusterRecord before = cluster.record;
  ClusterRecord merged = with_next_step(with_partitions(before, 1).value()).value();
  EXPECT_TRUE(std::ranges::is_permutation(merged.groups[5].voters, before.groups[5].voters))
      << "it still has its keys";
  while (merged.resharding.move) merged = with_move_ended(merged, 1);
  for (raft::GroupId group = 2; group <= 5; ++group)
    EXPECT_EQ(merged.groups[group], merged.groups[1]);

  ClusterRecord scattered = merged;  // as an earlier release has left them
  std::copy(before.groups.begin() + 2, before.groups.end(), scattered.groups.begin() + 2);
  const ClusterRecord gathered = with_even_placement(scattered, 0).value();
  for (const WantedGroup& group : gathered.groups)
    EXPECT_TRUE(group.voters.size() == 5 ||
                std::ranges::is_permutation(group.voters, merged.groups[1].voters));
}

TEST(ChangeBesideADeadNode, TakesNoVoteFromARunningNode_AndTheShareComesBack) {
  const MemberChange changes[] = {{.add = {{4, "db:4"}}}, {.replicas = 2}, {.replicas = 1}};
  for (const MemberChange& change : changes) {
    Watched cluster(3, 8);
    const ClusterRecord next = with_change_around({3}, cluster.record, change).value();
    EXPECT_EQ(decode_cluster_record(encode_cluster_record(next)).value(), next);
    for (raft::GroupId group = 1; group < next.groups.size(); ++group)
      EXPECT_FALSE(next.wants(group, next.node(3)->member())) << group;
    cluster.record = with_settled(next);
    cluster.up(3, 10min);
    cluster.up(4, 1h);
    ASSERT_TRUE(cluster.step());
    EXPECT_TRUE(std::ranges::any_of(cluster.record.groups | std::views::drop(1), [&](auto& group) {
      return std::ranges::contains(group.voters, next.node(3)->member());
    }));
  }
}

TEST(ChangeBesideADeadNode, IsTheUsualOne_IfThatCostsNoVote_OrAZoneNeedsTheDeadNode) {
  const MemberChange add{.add = {{4, "db:4"}}, .zones = {{4, "a"}}};
  const ClusterRecord zoned = Watched(3, 8, "abc").record;
  EXPECT_EQ(with_change_around({3}, zoned, add).value(), with_change(zoned, add).value());
  const ClusterRecord five = Watched(5, 8).record;
  EXPECT_EQ(with_change_around({3}, five, {.replicas = 5}).value(), with_replicas(five, 5).value());
}

}  // namespace
}  // namespace cairn::kv
