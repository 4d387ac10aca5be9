// A node that sleeps through its ticks counts them by the clock, never too many.
#include "kv/node/hosting/runtime/ticks.h"

#include <gtest/gtest.h>

namespace cairn::kv {
namespace {

using std::chrono::milliseconds;

class TicksTest : public ::testing::Test {
 protected:
  /// The timer that is set rings `late` after its time.
  void ring(Ticks::Micros late = {}) {
    now_ += after_ + late;
    ASSERT_TRUE(ticks_.rang(ticks_.timer(), now_));
  }
  void plan(std::uint64_t idle) {
    const auto after = ticks_.plan(idle, now_);
    ASSERT_TRUE(after);
    after_ = *after;
  }

  Ticks ticks_;
  Ticks::Micros now_ = milliseconds(7777);
  Ticks::Micros after_{0};
};

TEST_F(TicksTest, NothingToDo_IsWokenForTheOneBehind) {
  plan(0);
  ring();
  plan(4);
  EXPECT_EQ(after_, milliseconds(50));
  EXPECT_TRUE(ticks_.asleep());
  now_ += milliseconds(29);
  EXPECT_EQ(ticks_.passed(now_), 3u) << "told late: two whole ones and the first";
  now_ -= milliseconds(29);
  ring();
  EXPECT_EQ(ticks_.count(), 6u);
}

TEST_F(TicksTest, SomethingHappensMeanwhile_IsWokenForTheVeryNext) {
  plan(0);
  ring();
  plan(9);
  const std::uint64_t first = ticks_.timer();
  now_ += milliseconds(25);
  plan(0);
  EXPECT_EQ(after_, milliseconds(5)) << "in step with those before";
  EXPECT_TRUE(ticks_.awake());
  EXPECT_FALSE(ticks_.plan(3, now_)) << "one rings sooner";
  ring();
  EXPECT_EQ(ticks_.count(), 4u);
  now_ += milliseconds(75);
  EXPECT_FALSE(ticks_.rang(first, now_)) << "its place is taken";
  EXPECT_EQ(ticks_.count(), 4u);
}

TEST_F(TicksTest, TheClockJumpsAhead_BringsNoMoreThanWereSleptThrough) {
  plan(0);
  ring();
  plan(4);
  now_ += std::chrono::hours(1);
  EXPECT_EQ(ticks_.passed(now_), 5u);
  EXPECT_FALSE(ticks_.asleep()) << "the last one comes with its timer";
}

TEST_F(TicksTest, TimersThatRingLate_MakeTicksFewerNotMore) {
  plan(0);
  ring(milliseconds(30));
  EXPECT_EQ(ticks_.count(), 1u);
  plan(0);
  EXPECT_EQ(after_, milliseconds(10));
}

}  // namespace
}  // namespace cairn::kv
