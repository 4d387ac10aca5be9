#include "kv/node/hosting/maintenance/flush_schedule.h"

#include <gtest/gtest.h>

namespace cairn::kv {
namespace {

using Amount = FlushSchedule::Amount;

constexpr Amount kMost{1000, 10'000, 100};

class FlushScheduleTest : public testing::Test {
 protected:
  /// The first flush is over: the schedule are at their full length.
  void SetUp() override { ASSERT_TRUE(schedule_.due(kMost, false)); }
  /// Since that one.
  bool due(Amount now, bool is_idle = false) {
    now.written_bytes += kMost.written_bytes;
    now.entries += kMost.entries;
    return schedule_.due(now, is_idle);
  }

  FlushSchedule schedule_{kMost, 1};
};

TEST_F(FlushScheduleTest, AnyOfTheThreeIsFull_Due) {
  EXPECT_FALSE(due({999, 9'999, 99}));
  EXPECT_TRUE(due({1000, 1, 1}));
  EXPECT_TRUE(due({0, 10'001, 1}));
  EXPECT_TRUE(due({0, 10'001, 101}));
}

TEST_F(FlushScheduleTest, WhatWasFlushedCountsNoMore) {
  ASSERT_TRUE(due({0, 1, 150}));
  EXPECT_FALSE(due({0, 1, 249}));
  EXPECT_TRUE(due({0, 1, 250}));
}

TEST_F(FlushScheduleTest, NobodyWritesForAWhile_DueOnce) {
  const FlushSchedule::Amount most{1u << 30, 1u << 30, 1'000'000};
  FlushSchedule schedule(most, 1);
  const Amount some{2u << 20, 2u << 20, 100};
  EXPECT_FALSE(schedule.due(some, false));
  EXPECT_TRUE(schedule.due(some, true));
  EXPECT_FALSE(schedule.due(some, true));
}

TEST_F(FlushScheduleTest, NobodyWritesForAWhile_NotForAHandful) {
  EXPECT_FALSE(due({1, 1, 1}, true));
}

TEST(FlushScheduleOfMembersTest, SameWritesEverywhere_NoTwoFlushTogether) {
  FlushSchedule members[] = {{kMost, 1}, {kMost, 2}, {kMost, 3}};
  int flushes = 0;
  for (std::uint64_t entries = 1; entries <= 1'000; ++entries) {
    int now = 0;
    for (FlushSchedule& member : members) now += member.due({0, entries, entries}, false) ? 1 : 0;
    EXPECT_LE(now, 1) << entries;
    flushes += now;
  }
  EXPECT_GE(flushes, 29);
  EXPECT_LE(flushes, 31);
}

}  // namespace
}  // namespace cairn::kv
