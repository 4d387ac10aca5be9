#include "kv/cluster/placement/spread.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "kv/cluster/placement/cluster_change.h"
#include "kv/cluster/placement/resharding.h"

namespace cairn::kv {
namespace {

ClusterRecord cluster_on(NodeNumber nodes, std::uint32_t partitions) {
  ClusterRecord record;
  record.epoch = record.cluster_id = 1;
  record.replicas = 3;
  for (NodeNumber id = 1; id <= nodes; ++id)
    record.nodes.push_back({id, 0, id, "db:" + std::to_string(id)});
  record.groups.resize(partitions + 1);
  place_groups(record);
  return record;
}

/// Each letter is the zone of a node.
ClusterRecord cluster_in_zones(std::string_view letters, std::uint32_t partitions) {
  std::vector<MemberZone> zones;
  for (const char letter : letters) zones.push_back({zones.size() + 1, {letter}});
  return with_settled(with_zones(cluster_on(zones.size(), partitions), zones).value());
}

ClusterRecord resharded_to(const ClusterRecord& before, std::uint32_t count) {
  ClusterRecord record = with_next_step(with_partitions(before, count).value()).value();
  while (record.resharding.move) {
    EXPECT_TRUE(valid_cluster_record(record));
    record = with_move_ended(record, 1);
  }
  return record;
}

void expect_even_load(const ClusterRecord& record) {
  std::vector<int> held(record.nodes.size()), led(held);
  for (std::uint32_t group = 1; group <= record.partition_map().serving(); ++group) {
    for (const raft::NodeId member : record.groups[group].voters) ++held[node_of(member) - 1];
    ++led[node_of(record.groups[group].voters.front()) - 1];
  }
  EXPECT_LE(std::ranges::max(held) - std::ranges::min(held), 1);
  EXPECT_LE(std::ranges::max(led) - std::ranges::min(led), 1);
}

int replicas_shipped(const ClusterRecord& before, const ClusterRecord& after) {
  int shipped = 0;
  for (raft::GroupId group = 1; group < before.groups.size(); ++group)
    for (const raft::NodeId member : after.groups[group].voters)
      shipped += before.wants(group, member) ? 0 : 1;
  return shipped;
}

TEST(Spread, GrowingAndShrinking_KeepsReplicasAndLeadersEven) {
  for (ClusterRecord record :
       {cluster_on(9, 1), cluster_on(5, 8), cluster_in_zones("aaabbbccc", 4)}) {
    for (const std::uint32_t count : {18, 3, 100, 9, 10}) {
      SCOPED_TRACE(count);
      record = resharded_to(record, count);
      expect_even_load(record);
      ClusterRecord again = record;
      place_groups(again);
      EXPECT_EQ(again, record);
    }
  }
}

TEST(Spread, NewGroupsMoveNoReplica_AndANewNodeGetsOnlyItsShare) {
  const ClusterRecord few = resharded_to(cluster_on(8, 1), 5), many = resharded_to(few, 18);
  EXPECT_EQ(replicas_shipped(few, many), 0);
  const ClusterRecord wider = with_change(many, {.add = {{9, "db:9"}}}).value();
  EXPECT_EQ(replicas_shipped(many, wider), 6);
  expect_even_load(wider);
}

TEST(Spread, EveryGroup_SurvivesTheLossOfAnyZone) {
  for (const char* const zones : {"aabbcc", "aabc", "aaabc", "aaaaaabc", "aaabbbccc", "abcdd"}) {
    const ClusterRecord record = resharded_to(cluster_in_zones(zones, 16), 20);
    EXPECT_EQ(decode_cluster_record(encode_cluster_record(record)).value(), record);
    for (const WantedGroup& group : record.groups) {
      std::map<std::string, std::size_t> votes;
      for (const raft::NodeId member : group.voters)
        EXPECT_LT(2 * ++votes[record.node(node_of(member))->zone], group.voters.size()) << zones;
    }
  }
}

TEST(Spread, Learner_GetsReplicasWithoutMovingAVoter) {
  const ClusterRecord before = cluster_in_zones("abc", 8);
  const ClusterRecord after =
      with_change(before, {.add = {{4, "db:4", true}}, .zones = {{4, "a"}}}).value();
  EXPECT_EQ(replicas_shipped(before, after), 0);
  EXPECT_EQ(replicas_shipped(after, with_promoted(with_settled(after), 4).value()), 0);
}

TEST(Spread, WrongZones_AreRefused) {
  const ClusterRecord record = cluster_in_zones("abc", 1);
  EXPECT_EQ(with_zones(record, {{4, "a"}}).error().code, Errc::kUnknownNode);
  EXPECT_EQ(with_zones(record, {{1, "a b"}}).error().code, Errc::kBadRequest);
  EXPECT_EQ(with_zones(record, {{1, "b"}, {1, "c"}}).error().code, Errc::kBadRequest);
  EXPECT_EQ(with_zones(record, {{1, "a"}}).error().code, Errc::kUnchanged);
}

}  // namespace
}  // namespace cairn::kv
