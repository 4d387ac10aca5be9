// From the sizes of LevelDB's levels to the backlog, and from that to a rate for the writers.
#include "kv/node/hosting/disk/merge_pace.h"

#include <gtest/gtest.h>

#include "kv/engine/storage/common/types.h"

namespace cairn::kv {
namespace {

constexpr std::uint64_t mebibytes(std::uint64_t count) {
  return count << 20;
}

TEST(MergeBacklog, Levels_AreReadFromTheStatistics) {
  const TableLevels levels = parse_levels(
      "                               Compactions\n"
      "Level  Files Size(MB) Time(sec) Read(MB) Write(MB)\n"
      "--------------------------------------------------\n"
      "  0        5      160         0        0       900\n"
      "  2       13      101         0     1200      1200\n");
  EXPECT_EQ(levels.level0_files, 5u);
  EXPECT_EQ(levels.bytes, (std::array<std::uint64_t, 7>{mebibytes(160), 0, mebibytes(101)}));
}

TEST(MergeBacklog, NoMergeIsOverdue_ThereIsNone) {
  EXPECT_EQ(
      pending_merge_bytes({3, {mebibytes(96), mebibytes(10), mebibytes(200), mebibytes(2'000)}}),
      0u);
}

TEST(MergeBacklog, WhatMovesDown_RewritesItsShareOfEachLevel) {
  const TableLevels before{4, {mebibytes(180), mebibytes(20), mebibytes(200), mebibytes(760)}};
  const std::uint64_t below_level1 = mebibytes(180 + 180) + mebibytes(180 + 360);
  EXPECT_NEAR(pending_merge_bytes(before), mebibytes(200) + below_level1, 10);
  const TableLevels after{0, {0, mebibytes(200), mebibytes(200), mebibytes(760)}};
  EXPECT_NEAR(pending_merge_bytes(after), below_level1, 10) << "an empty level 0 hides nothing";
}

TEST(MergePace, WithoutABacklog_ThereIsNoLimit) {
  MergePace pace(mebibytes(32));
  EXPECT_FALSE(pace.update({.level0_files = 3, .waiting_bytes = mebibytes(32)}, {}));
}

TEST(MergePace, BufferThatFillsBehindAFlush_StopsTheWritersBeforeItBlocks) {
  MergePace pace(mebibytes(32));
  std::uint64_t last = UINT64_MAX;
  for (std::uint64_t waiting = 33; waiting <= 56; ++waiting) {
    const std::uint64_t rate = pace.update({.waiting_bytes = mebibytes(waiting)}, {}).value();
    EXPECT_LT(rate, last) << waiting;
    last = rate;
  }
  EXPECT_EQ(last, 0u);
}

TEST(MergePace, Rate_FollowsTheSpeedOfTheMerges_AndWhatLevel0CanTake) {
  for (const std::uint64_t speed : {mebibytes(20), mebibytes(400)}) {
    MergePace pace(mebibytes(32));
    MergeBacklog backlog{.pending_bytes = mebibytes(960), .level0_files = 4};
    std::chrono::seconds now{0};
    for (; now.count() < 60; ++now, backlog.written_bytes += speed) (void)pace.update(backlog, now);
    EXPECT_NEAR(pace.update(backlog, now).value(), speed / 5.0, speed / 500.0);
    backlog.level0_files = 10;
    EXPECT_NEAR(pace.update(backlog, now).value(), speed / 15.0, speed / 500.0);
  }
}

TEST(MergePace, MergeThatWritesNothing_LeavesTheWritersARate) {
  MergePace pace(mebibytes(30));
  const MergeBacklog backlog{.pending_bytes = mebibytes(10'000)};
  (void)pace.update(backlog, {});
  EXPECT_NEAR(pace.update(backlog, std::chrono::hours{1}).value(), mebibytes(3), 10);
}

TEST(OpenTables, FollowTheMemoryAndTheDescriptors) {
  const auto open = [](std::uint64_t memory, std::size_t descriptors) {
    return static_cast<std::uint64_t>(open_tables_within(memory, descriptors, mebibytes(32)));
  };
  EXPECT_GT(open(mebibytes(128), 65'536) * table_file_bytes(mebibytes(32)), 10'000'000'000u);
  EXPECT_EQ(open(mebibytes(256), 65'536), 2 * open(mebibytes(128), 65'536));
  EXPECT_EQ(open(mebibytes(128), 600), 600u);
  EXPECT_EQ(open(mebibytes(1), 65'536), 512u);
  EXPECT_EQ(open(mebibytes(1'000'000), SIZE_MAX), 50'000u);
}

}  // namespace
}  // namespace cairn::kv
