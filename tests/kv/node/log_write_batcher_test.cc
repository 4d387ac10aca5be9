#include "kv/node/hosting/replication/log_write_batcher.h"

#include <gtest/gtest.h>

namespace cairn::kv {
namespace {

constexpr std::size_t kMany = 20;  // groups that wait for the log

TEST(LogWriteBatcherTest, OneLeader_NeverWaits) {
  LogWriteBatcher batcher;
  for (int i = 0; i < 3; ++i) {
    batcher.joins(1);
    EXPECT_TRUE(batcher.complete(kMany)) << i;
    batcher.left();
  }
}

TEST(LogWriteBatcherTest, TwoLeadersInStep_TheFirstWaitsForTheOther) {
  LogWriteBatcher batcher;
  batcher.joins(1);
  batcher.joins(2);
  batcher.left();
  batcher.joins(2);
  EXPECT_FALSE(batcher.complete(kMany));
  batcher.joins(1);
  EXPECT_TRUE(batcher.complete(kMany));
}

TEST(LogWriteBatcherTest, OneStaysAway_IsWaitedForOnce) {
  LogWriteBatcher batcher;
  batcher.joins(1);
  batcher.joins(2);
  batcher.left();
  batcher.joins(1);
  ASSERT_FALSE(batcher.complete(kMany));
  batcher.left();  // the moment is over
  batcher.joins(1);
  EXPECT_TRUE(batcher.complete(kMany));
}

TEST(LogWriteBatcherTest, FewGroups_NobodyWaits) {
  LogWriteBatcher batcher;
  batcher.joins(1);
  batcher.joins(2);
  batcher.left();
  batcher.joins(1);
  EXPECT_TRUE(batcher.complete(2));
  EXPECT_FALSE(batcher.complete(3));
}

TEST(LogWriteBatcherTest, Waits_SaysSoOnceForEach) {
  LogWriteBatcher batcher;
  EXPECT_TRUE(batcher.begins_to_wait());
  EXPECT_FALSE(batcher.begins_to_wait());
  const std::uint64_t number = batcher.number();
  batcher.left();
  EXPECT_NE(batcher.number(), number) << "whoever lets the last one go must not let this one go";
  EXPECT_TRUE(batcher.begins_to_wait());
}

}  // namespace
}  // namespace cairn::kv
