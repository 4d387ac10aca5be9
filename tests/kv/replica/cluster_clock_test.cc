// The cluster's date follows a majority of clocks that lasts, and nothing else.
#include "kv/node/replica/time/cluster_clock.h"

#include <gtest/gtest.h>

#include <map>

#include "tests/kv/replica/manual_clock.h"

namespace cairn::kv {
namespace {

constexpr std::int64_t kYearMs = 31'536'000'000;

class ClusterClockTest : public ::testing::Test {
 protected:
  using Peers = std::map<raft::NodeId, std::int64_t>;

  /// Lets so many seconds pass. The numbers say by how many milliseconds each clock is off.
  void run(int seconds, std::size_t members, std::int64_t own, const Peers& peers = {}) {
    for (int i = 0; i < seconds; ++i) {
      machine_.since += std::chrono::seconds{1};
      truth_ += 1000;
      machine_.wall = truth_ + static_cast<std::uint64_t>(own);
      for (const auto& [peer, off] : peers)
        clock_.heard_vote(peer, truth_ + static_cast<std::uint64_t>(off));
      clock_.adjust(members);
    }
  }
  [[nodiscard]] std::int64_t error() const {
    return static_cast<std::int64_t>(clock_.date_ms() - truth_);
  }

  ManualClock machine_;
  std::uint64_t truth_ = machine_.wall;
  ClusterClock clock_{machine_};
};

TEST_F(ClusterClockTest, AMinority_ChangesNothingButTheOffset) {
  run(1, 3, 0, {{2, 0}, {3, 0}});
  run(60, 3, 0, {{2, kYearMs}, {3, 0}});
  EXPECT_EQ(error(), 0);
  EXPECT_EQ(clock_.offset().count(), 0);
  run(60, 3, -kYearMs, {{2, 0}, {3, 0}});
  EXPECT_EQ(error(), 0);
  EXPECT_EQ(clock_.offset().count(), -kYearMs);
}

TEST_F(ClusterClockTest, OneWrongClockOfTwoThatAreHeard_ChangesNothing) {
  run(1, 3, 0, {{2, 0}, {3, 0}});
  run(60, 3, kYearMs, {{2, 0}});
  EXPECT_EQ(error(), 0);
  EXPECT_TRUE(clock_.is_settled());
}

TEST_F(ClusterClockTest, CutOff_KeepsTheDate) {
  run(1, 3, 0, {{2, 0}, {3, 0}});
  run(60, 3, -kYearMs);
  EXPECT_EQ(error(), 0);
  EXPECT_FALSE(clock_.is_settled());
}

TEST_F(ClusterClockTest, Alone_FollowsOnlyAStepThatLasts) {
  run(1, 1, 0);
  run(9, 1, kYearMs);
  EXPECT_EQ(error(), 0);
  EXPECT_FALSE(clock_.is_settled());
  run(1, 1, 0);
  run(9, 1, kYearMs);
  EXPECT_EQ(error(), 0) << "two brief steps are no long one";
  run(2, 1, kYearMs);
  EXPECT_EQ(error(), kYearMs);

  run(1, 1, 0);
  EXPECT_EQ(error(), kYearMs);
  EXPECT_EQ(clock_.earliest_date_ms(), truth_);
  run(10, 1, 0);
  EXPECT_EQ(error(), 0);
}

TEST_F(ClusterClockTest, ASmallStep_IsFollowedAtOnce) {
  run(1, 3, 0, {{2, -30}, {3, -40}});
  run(1, 3, 100, {{2, -30}, {3, -40}});
  EXPECT_EQ(error(), 100);
}

TEST_F(ClusterClockTest, StartedWithAWrongClock_TakesWhatAMajorityHasAgreedOn) {
  run(1, 5, -kYearMs);
  EXPECT_EQ(error(), -kYearMs);
  EXPECT_EQ(clock_.agreed_date_ms(), 0u);
  clock_.heard_agreed(2, truth_);
  run(1, 5, -kYearMs, {{2, 0}});
  EXPECT_EQ(error(), 0);
}

TEST_F(ClusterClockTest, TwoThatStartAndDisagree_TakeTheDateOfTheirData) {
  clock_.saw(revision_at(truth_ - 60'000));
  run(1, 3, -kYearMs / 100, {{2, 0}});
  EXPECT_EQ(error(), 0);
  EXPECT_EQ(clock_.agreed_date_ms(), 0u);
}

TEST_F(ClusterClockTest, TwoThatDisagreed_AndJumpTogetherBriefly_KeepTheirDate) {
  run(1, 2, 0, {{2, 3000}});
  run(5, 2, kYearMs, {{2, kYearMs}});
  EXPECT_EQ(error(), 0);
}

TEST_F(ClusterClockTest, NewestRevision_OnlyRises_AndIgnoresWhatIsNoRevision) {
  for (const Revision revision : {Revision{7}, Revision{5}, Revision{1} << 53})
    clock_.saw(revision);
  EXPECT_EQ(clock_.newest_revision(), 7u);
}

}  // namespace
}  // namespace cairn::kv
