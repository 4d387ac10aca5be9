// Stamps: strictly rising, whatever the clocks say.
#include "kv/node/replica/time/revision_clock.h"

#include <gtest/gtest.h>

namespace cairn::kv {
namespace {

constexpr std::uint64_t kNow = kRevisionEpochMs + 1'000'000'000;

TEST(RevisionClock, Next_ClockStandsOrGoesBack_RisesByOne) {
  RevisionClock clock;
  const Revision first = clock.next(kNow).revision;
  EXPECT_EQ(first, revision_at(kNow));
  EXPECT_EQ(clock.next(kNow).revision, first + 1);
  EXPECT_EQ(clock.next(kNow - 5'000).revision, first + 2);
  EXPECT_EQ(clock.next(0).revision, first + 3);
}

TEST(RevisionClock, Next_MoreThanACounterHolds_RunsIntoTheNextMillisecond) {
  RevisionClock clock;
  Revision last = 0;
  for (int i = 0; i < 20'000; ++i) {
    const Revision next = clock.next(kNow).revision;
    ASSERT_GT(next, last);
    last = next;
  }
  EXPECT_GT(clock.next(kNow + 1).revision, last);
}

TEST(RevisionClock, Ceiling_FollowsTheClock_NeverTheLastRevision) {
  RevisionClock clock;
  clock.start_from(revision_at(kNow + 500'000), 0);
  const Stamp stamp = clock.next(kNow);
  EXPECT_EQ(stamp.ceiling, revision_at(kNow));
  EXPECT_EQ(stamp.revision, revision_at(kNow + 500'000) + 1);
}

TEST(RevisionClock, NextLeader_StampsItsWritesWithTheirTime) {
  const Stamp last = RevisionClock().next(kNow);
  RevisionClock successor;
  successor.start_from(last.revision, last.ceiling);
  EXPECT_EQ(successor.next(kNow + 5).revision, revision_at(kNow + 5));
}

TEST(RevisionClock, StartFrom_StampsAboveRevisionAndCeiling_AndNeverFallsBack) {
  RevisionClock clock;
  clock.start_from(100, revision_at(kNow));
  EXPECT_EQ(clock.next(0).revision, revision_at(kNow) + 1);
  clock.start_from(5, 7);
  EXPECT_EQ(clock.next(0).revision, revision_at(kNow) + 2);
}

TEST(RevisionClock, RevisionAt_BeforeTheEpoch_IsZero) {
  EXPECT_EQ(revision_at(0), 0u);
  EXPECT_EQ(revision_at(kRevisionEpochMs), 0u);
  EXPECT_EQ(revision_at(kRevisionEpochMs + 1), 1u << kRevisionCounterBits);
}

}  // namespace
}  // namespace cairn::kv
