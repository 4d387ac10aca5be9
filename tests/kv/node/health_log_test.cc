// One line for each thing that changes, with what to do about it.
#include "kv/node/hosting/runtime/health_log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn::kv {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using ::testing::HasSubstr;

class HealthLogTest : public ::testing::Test {
 protected:
  HealthLogTest() { facts_.peers = {{2, "db2:9001", true, ""}, {3, "db3:9001", true, ""}}; }

  /// Lets time pass, with looks as often as a node makes them; the lines that were written.
  std::vector<LogLine> during(std::chrono::microseconds time) {
    lines_.clear();
    for (const auto end = now_ + time; now_ < end; now_ += milliseconds{200})
      log_.look(facts_, now_);
    return lines_;
  }
  void lose(std::size_t peer) {
    facts_.peers[peer].up = false;
    facts_.peers[peer].trouble = "connection refused";
  }

  HealthFacts facts_;
  std::vector<LogLine> lines_;
  std::chrono::microseconds now_{0};
  const PartitionMap map_ = PartitionMap::founding(1000, {});
  HealthLog log_{map_, [this](LogLine line) { lines_.push_back(std::move(line)); }};
};

TEST_F(HealthLogTest, PeerDies_AndComesBack_OneLineEach_WithItsAddress) {
  EXPECT_EQ(during(seconds{5}).size(), 2u) << "each is connected";
  lose(0);
  auto lines = during(seconds{30});
  ASSERT_EQ(lines.size(), 1u);
  EXPECT_EQ(lines[0].event, "peer_down");
  EXPECT_EQ(lines[0].level, LogLine::Level::kWarning);
  EXPECT_THAT(lines[0].text, HasSubstr("node 2 (db2:9001) cannot be reached: connection refused"));
  EXPECT_THAT(lines[0].text, HasSubstr("kvctl member replace 2"));
  facts_.peers[0].up = true;
  lines = during(seconds{30});
  ASSERT_EQ(lines.size(), 1u);
  EXPECT_EQ(lines[0].event, "peer_up");
  EXPECT_EQ(lines[0].text, "node 2 (db2:9001) is back after 30 s");
}

TEST_F(HealthLogTest, PeerThatStartsTogetherWithThisNode_IsNotCalledLost) {
  lose(0);
  EXPECT_EQ(during(seconds{2}).size(), 1u) << "the other one is connected";
  facts_.peers[0].up = true;
  const auto lines = during(seconds{5});
  ASSERT_EQ(lines.size(), 1u);
  EXPECT_EQ(lines[0].text, "node 2 (db2:9001) is connected");
}

TEST_F(HealthLogTest, MajorityLost_SaysWhomToStart_AndWhenItIsBack) {
  during(seconds{5});
  lose(0);
  lose(1);
  facts_.leaderless = {kMetadataGroup, map_.group_of_partition(0), map_.group_of_partition(1)};
  auto lines = during(seconds{30});
  ASSERT_EQ(lines.size(), 3u) << "two peers and the majority";
  EXPECT_EQ(lines[2].event, "quorum_lost");
  EXPECT_EQ(lines[2].level, LogLine::Level::kError);
  EXPECT_THAT(lines[2].text, HasSubstr("partitions 0-1 and the metadata group have no leader"));
  EXPECT_THAT(lines[2].text, HasSubstr("start node 2 (db2:9001), node 3 (db3:9001)"));
  facts_.leaderless.clear();
  facts_.peers[0].up = true;
  lines = during(seconds{5});
  ASSERT_EQ(lines.size(), 2u);
  EXPECT_EQ(lines[1].event, "quorum_found");
}

TEST_F(HealthLogTest, AnElection_IsNoLostMajority) {
  during(seconds{5});
  facts_.leaderless = {map_.group_of_partition(0)};
  EXPECT_TRUE(during(seconds{1}).empty());
  facts_.leaderless.clear();
  EXPECT_TRUE(during(seconds{5}).empty());
}

TEST_F(HealthLogTest, ThousandPartitionsAreLed_IsOneShortLine) {
  during(seconds{5});
  for (raft::GroupId group = 1; group <= 1000; ++group)
    if (group != 500) facts_.leads.push_back(group);
  const auto lines = during(seconds{5});
  ASSERT_EQ(lines.size(), 1u);
  EXPECT_EQ(lines[0].text, "leads partitions 0-498, 500-999");
}

TEST_F(HealthLogTest, ClockIsOff_IsSaidOnce_AndWhenItAgreesAgain) {
  during(seconds{5});
  facts_.clock_offset = milliseconds{-3'200};
  auto lines = during(seconds{60});
  ASSERT_EQ(lines.size(), 1u);
  EXPECT_EQ(lines[0].event, "clock_off");
  EXPECT_THAT(lines[0].text, HasSubstr("its clock is 3.2 s behind the other nodes'"));
  facts_.clock_offset = milliseconds{900};
  EXPECT_TRUE(during(seconds{30}).empty()) << "not quite";
  facts_.clock_offset = milliseconds{5};
  EXPECT_EQ(during(seconds{30}).size(), 1u);
}

TEST(GroupListTest, LongLists_AreCutShort) {
  const PartitionMap map = PartitionMap::founding(60, {});
  std::vector<raft::GroupId> groups;
  for (raft::GroupId group = 1; group < 60; group += 2) groups.push_back(group);
  EXPECT_EQ(group_list(groups, map), "partitions 0, 2, 4, 6, 8, 10, 12, 14 and 22 more");
  EXPECT_EQ(group_list({kMetadataGroup}, map), "the metadata group");
  EXPECT_EQ(group_list({map.group_of_partition(3)}, map), "partition 3");
}

TEST(GroupListTest, GroupsInAnotherOrder_AreNamedByTheirPartitions) {
  const auto map = PartitionMap::make(2, {}, {{9, {{0, 5}}}, {4, {{6, ~std::uint64_t{0}}}}});
  EXPECT_EQ(group_list({4, 9}, map.value()), "partitions 0-1");
}

}  // namespace
}  // namespace cairn::kv
