#include "kv/node/hosting/disk/disk_guard.h"

#include <gtest/gtest.h>

namespace cairn::kv {
namespace {

constexpr std::uint64_t kMiB = 1u << 20;

/// Of 100 MiB, an eighth is kept in reserve; a segment is 4 MiB: 16.5 MiB are always wanted.
struct SmallDisk {
  DiskGuard guard{4 * kMiB};
  void seen(std::uint64_t free, std::uint64_t unflushed = 0, std::uint64_t tables = 0) {
    guard.seen({free * kMiB, 100 * kMiB}, unflushed * kMiB, tables * kMiB);
  }
};

TEST(DiskGuard, NothingSeenYet_LetsWritesPass) {
  SmallDisk disk;
  disk.guard.took(1'000 * kMiB);
  EXPECT_FALSE(disk.guard.low());
}

TEST(DiskGuard, RoomForAll_LetsWritesPass) {
  SmallDisk disk;
  disk.seen(17);
  EXPECT_FALSE(disk.guard.low());
  disk.seen(16);
  EXPECT_TRUE(disk.guard.low());
  EXPECT_FALSE(disk.guard.exhausted()) << "deletes still fit";
}

TEST(DiskGuard, Unflushed_MustFitOnceFlushedAndCompacted) {
  SmallDisk disk;
  disk.seen(42, 10);
  EXPECT_FALSE(disk.guard.low());
  disk.seen(41, 10);
  EXPECT_TRUE(disk.guard.low());
  disk.seen(14, 10);
  EXPECT_TRUE(disk.guard.exhausted()) << "not even the flush fits";
}

TEST(DiskGuard, Tables_MustFitASecondTime) {
  SmallDisk disk;
  disk.seen(37, 0, 20);
  EXPECT_FALSE(disk.guard.low());
  disk.seen(36, 0, 20);
  EXPECT_TRUE(disk.guard.low());
}

TEST(DiskGuard, Unflushed_TakesMuchOfTheRoom_WantsAFlush) {
  DiskGuard guard(4 * kMiB);
  EXPECT_FALSE(guard.wants_flush());
  guard.seen({1024 * kMiB, 2048 * kMiB}, 64 * kMiB, 0);
  EXPECT_FALSE(guard.wants_flush());
  guard.took(kMiB);
  EXPECT_TRUE(guard.wants_flush());
  guard.seen({10 * kMiB, 2048 * kMiB}, 8 * kMiB, 0);
  EXPECT_FALSE(guard.wants_flush()) << "it would not help";
}

TEST(DiskGuard, WhatIsTakenBetweenTwoLooks_Counts) {
  SmallDisk disk;
  disk.seen(24);
  disk.guard.took(2 * kMiB);
  EXPECT_FALSE(disk.guard.low());
  disk.guard.took(1 * kMiB);
  EXPECT_TRUE(disk.guard.low());
}

TEST(DiskGuard, Snapshot_MayTakeAllButWhatAStartNeeds) {
  SmallDisk disk;
  EXPECT_TRUE(disk.guard.lets_install(1'000 * kMiB)) << "nothing seen yet";
  disk.seen(30, 0, 60);
  EXPECT_TRUE(disk.guard.low()) << "a wiped node must come back though";
  EXPECT_TRUE(disk.guard.lets_install(13 * kMiB));
  EXPECT_FALSE(disk.guard.lets_install(14 * kMiB));
  EXPECT_FALSE(disk.guard.lets_install(~std::uint64_t{0}));
  disk.seen(2);
  EXPECT_FALSE(disk.guard.lets_install(0));
}

TEST(DiskGuard, LargeDisk_KeepsABoundedReserve) {
  DiskGuard guard(64 * kMiB);
  guard.seen({500 * kMiB, 1'000'000 * kMiB}, 10 * kMiB, 900'000 * kMiB);
  EXPECT_FALSE(guard.low());
  guard.seen({300 * kMiB, 1'000'000 * kMiB}, 10 * kMiB, 900'000 * kMiB);
  EXPECT_TRUE(guard.low());
}

TEST(DiskGuard, LargeLevel0_MustFitASecondTime) {
  DiskGuard guard(64 * kMiB);
  guard.seen({2'054 * kMiB, 1'000'000 * kMiB}, 10 * kMiB, 0, 1'900 * kMiB);
  EXPECT_FALSE(guard.low());
  guard.seen({1'900 * kMiB, 1'000'000 * kMiB}, 10 * kMiB, 0, 1'900 * kMiB);
  EXPECT_TRUE(guard.low());
  EXPECT_FALSE(guard.lets_merge());
}

TEST(DiskGuard, Start_NeedsASegmentAndTheFlushOfWhatItBringsBack) {
  DiskGuard guard(4 * kMiB);
  EXPECT_TRUE(guard.lets_start()) << "nothing is known against it";
  guard.seen({18 * kMiB, 64 * kMiB}, 10 * kMiB, 0);
  EXPECT_FALSE(guard.lets_start());
  guard.seen({19 * kMiB, 64 * kMiB}, 10 * kMiB, 0);
  EXPECT_TRUE(guard.lets_start());
}

TEST(DiskGuard, OnceLow_TheSameLineHolds_ButForAWhile) {
  SmallDisk disk;
  disk.seen(16);
  EXPECT_TRUE(disk.guard.low());
  for (int look = 0; look < 9; ++look) disk.seen(17);
  EXPECT_TRUE(disk.guard.low());
  disk.seen(16);
  for (int look = 0; look < 9; ++look) disk.seen(17);
  EXPECT_TRUE(disk.guard.low()) << "it was full in between";
  disk.seen(17);
  EXPECT_FALSE(disk.guard.low()) << "as at a start";
  EXPECT_EQ(disk.guard.line(), 16 * kMiB + kMiB / 2);
  EXPECT_EQ(disk.guard.free(), 17 * kMiB);
}

TEST(DiskGuard, Deletes_WaitForAFlush_OnceASecond) {
  SmallDisk disk;
  using std::chrono::seconds;
  EXPECT_FALSE(disk.guard.deletes_wait(0, seconds{1}));
  EXPECT_TRUE(disk.guard.deletes_wait(5, seconds{2}));
  EXPECT_FALSE(disk.guard.deletes_wait(5, seconds{4})) << "they are flushed";
  EXPECT_TRUE(disk.guard.deletes_wait(6, seconds{5}));
  EXPECT_FALSE(disk.guard.deletes_wait(7, std::chrono::milliseconds{5'500}));
}

}  // namespace
}  // namespace cairn::kv
