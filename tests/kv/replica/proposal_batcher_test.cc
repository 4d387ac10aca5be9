#include "kv/node/replica/member/proposal_batcher.h"

#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <set>
#include <utility>

namespace cairn::kv {
namespace {

/// Two groups whose writes come, leave and are answered.
class ProposalBatcherTest : public ::testing::Test {
 protected:
  void gather(std::size_t writes, std::size_t group = 0) {
    change(group, {writes_[group].gathered + writes, writes_[group].under_way});
  }
  /// One turn of the node: whoever may leave does. True if writes may.
  bool turn() {
    (void)proposal_batcher_.begin_turn();
    for (std::size_t group = 0; group < writes_.size(); ++group) {
      const ProposalBatcher::Crowd now = writes_[group];
      if (now.gathered == 0) continue;
      if (proposal_batcher_.open())
        change(group, {0, now.under_way + now.gathered});
      else
        proposal_batcher_.stays(static_cast<raft::GroupId>(group));
    }
    return proposal_batcher_.open();
  }
  /// Those who gather leave, whatever the batcher says, and all have their answers.
  void answer_and_let_go() {
    change(0, {0, writes_[0].under_way + writes_[0].gathered});
    answer();
  }
  void answer(std::size_t group = 0) { change(group, {writes_[group].gathered, 0}); }

  ProposalBatcher proposal_batcher_;

 private:
  void change(std::size_t group, ProposalBatcher::Crowd now) {
    proposal_batcher_.changed(std::exchange(writes_[group], now), now);
  }
  std::array<ProposalBatcher::Crowd, 2> writes_;
};

TEST_F(ProposalBatcherTest, Alone_NeverWaits) {
  for (int i = 0; i < 3; ++i) {
    gather(1);
    EXPECT_TRUE(turn()) << i;
    answer();
  }
}

TEST_F(ProposalBatcherTest, AmongFew_NobodyWaitsForAnother) {
  gather(1);
  ASSERT_TRUE(turn());
  gather(1, 1);
  EXPECT_TRUE(turn());
  gather(1);
  EXPECT_FALSE(turn());
  gather(1);
  EXPECT_TRUE(turn()) << "as many as are under way";
}

TEST_F(ProposalBatcherTest, ManyUnderWay_TheOthersGather_InAllGroups) {
  gather(10);
  ASSERT_TRUE(turn());
  gather(54, 1);
  EXPECT_FALSE(turn());
  EXPECT_FALSE(proposal_batcher_.looks_again()) << "an answer comes first";
}

TEST_F(ProposalBatcherTest, Answered_WaitsUntilAllAreBack_ThenAllGroupsLeave) {
  gather(10);
  ASSERT_TRUE(turn());
  gather(54, 1);
  answer();
  EXPECT_FALSE(turn());
  gather(9);
  EXPECT_FALSE(turn());
  gather(1);
  EXPECT_EQ(proposal_batcher_.begin_turn(), (std::set<raft::GroupId>{0, 1}));
  EXPECT_TRUE(proposal_batcher_.open());
}

TEST_F(ProposalBatcherTest, OneGroupAnswered_TheOtherNot_Waits) {
  gather(5);
  gather(5, 1);
  ASSERT_TRUE(turn());
  answer();
  gather(5);
  EXPECT_FALSE(turn());
  answer(1);
  gather(5, 1);
  EXPECT_TRUE(turn());
}

TEST_F(ProposalBatcherTest, SomeStayAway_LeavesWhenNobodyNewComes) {
  gather(64);
  ASSERT_TRUE(turn());
  answer();
  gather(20);
  ASSERT_FALSE(turn());
  EXPECT_TRUE(proposal_batcher_.looks_again());
  EXPECT_FALSE(proposal_batcher_.looks_again()) << "once";
  proposal_batcher_.looked();
  proposal_batcher_.looked();
  EXPECT_FALSE(turn());
  gather(1);  // one more: the others may be behind it
  proposal_batcher_.looked();
  proposal_batcher_.looked();
  EXPECT_FALSE(turn());
  proposal_batcher_.looked();
  EXPECT_TRUE(turn());
  answer();
  gather(20);
  EXPECT_FALSE(turn()) << "the looks of the batch before count no more";
}

// Clients with a schedule: more come for ever, and who waited for all would wait ever longer.
TEST_F(ProposalBatcherTest, SomebodyNewAtEachLook_LeavesAllTheSame) {
  gather(64);
  ASSERT_TRUE(turn());
  answer();
  gather(1);
  int looks = 0;
  for (; !turn() && looks < 50; ++looks) {
    gather(1);
    proposal_batcher_.looked();
  }
  EXPECT_GT(looks, 2);
  EXPECT_LE(looks, 5);
}

TEST_F(ProposalBatcherTest, APeerWritesHere_WhoGatheredGoesAlong_Once) {
  gather(64);
  ASSERT_TRUE(turn());
  gather(5);
  proposal_batcher_.goes_along();
  EXPECT_FALSE(turn()) << "the last batch has no answers yet";
  answer();
  gather(5);
  ASSERT_FALSE(turn());
  proposal_batcher_.goes_along();
  EXPECT_TRUE(turn());
  answer();
  gather(1);
  EXPECT_FALSE(turn());
}

TEST_F(ProposalBatcherTest, RoundsTakeLonger_LooksLater_WithinBounds) {
  using std::chrono::microseconds;
  EXPECT_EQ(proposal_batcher_.moment(), microseconds(100));
  for (int i = 0; i < 100; ++i) proposal_batcher_.took(microseconds(4000));
  EXPECT_NEAR(static_cast<double>(proposal_batcher_.moment().count()), 500, 5);
  for (int i = 0; i < 100; ++i) proposal_batcher_.took(microseconds(1'000'000));
  EXPECT_EQ(proposal_batcher_.moment(), microseconds(1000));
}

TEST_F(ProposalBatcherTest, WhoStayedHasLeft_NothingGathers_NobodyLooks) {
  gather(10);
  ASSERT_TRUE(turn());
  gather(5);
  ASSERT_FALSE(turn());
  answer_and_let_go();
  EXPECT_FALSE(proposal_batcher_.looks_again()) << "the loop would look for ever, without a pause";
  gather(1);
  ASSERT_FALSE(turn());
  EXPECT_TRUE(proposal_batcher_.looks_again());
}

}  // namespace
}  // namespace cairn::kv
