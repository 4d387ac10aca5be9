#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <random>

#include "kv/cluster/placement/resharding.h"

namespace cairn::kv {
namespace {

/// Changes the map by the plan, and returns the share of the circle that has moved.
double follow_plan(PartitionMap& map, std::uint32_t count) {
  std::vector<PartitionMap::Partition> all(map.partitions().begin(), map.partitions().end());
  double moved = 0;
  for (const Move& move : all_moves(map, count)) {
    if (move.to == all.size()) all.push_back({.group = move.receiver()});
    HashRanges& given = all.at(move.from).intervals;
    EXPECT_TRUE(!move.ranges.empty() && without(move.ranges, given).empty());
    given = without(given, move.ranges);
    all.at(move.to).intervals = joined(all.at(move.to).intervals, move.ranges);
    if (all.back().intervals.empty()) all.pop_back();
    moved += share_of(move.ranges);
  }
  map = PartitionMap::make(map.epoch() + 1, {}, all).value();
  EXPECT_EQ(map.serving(), count);
  for (const auto& partition : all) EXPECT_NEAR(share_of(partition.intervals) * count, 1, 0.126);
  return moved;
}

std::size_t intervals_in(const PartitionMap& map) {
  std::size_t count = 0;
  for (const auto& partition : map.partitions()) count += partition.intervals.size();
  return count;
}

double least_moved(double from, double to) {
  return std::abs(to - from) / std::max(from, to);
}

TEST(MovePlanner, AnyNumberToAnyOther_EndsEvenAndMovesLittle) {
  const std::vector<std::uint32_t> counts{1, 2, 3, 4, 7, 8, 9, 18, 64, 100, 101, 1000, 4096};
  for (const std::uint32_t from : counts) {
    for (const std::uint32_t to : counts) {
      SCOPED_TRACE(std::to_string(from) + " to " + std::to_string(to));
      PartitionMap map = PartitionMap::founding(from, {});
      EXPECT_LE(follow_plan(map, to), 1.15 * least_moved(from, to));
      EXPECT_LE(intervals_in(map), from + to + 16);
    }
  }
}

TEST(MovePlanner, ThousandsOfChanges_KeepTheMapSmall) {
  std::mt19937 random(1);
  PartitionMap map = PartitionMap::founding(1, {});
  double moved = 0, least = 0;
  for (int change = 0; change < 2000; ++change) {
    const std::uint32_t most = change % 400 < 2 ? kPartitionsMax : 40;
    const auto count = static_cast<std::uint32_t>(2 + random() % (most - 1));
    least += least_moved(map.serving(), count);
    moved += follow_plan(map, count);
    ASSERT_LE(intervals_in(map), 20 * count + 64) << "change " << change << " to " << count;
  }
  EXPECT_LE(moved, 1.1 * least);
}

TEST(MovePlanner, Plan_IsWhatTheStepsDo_WithEveryCompiler) {
  PartitionMap map = PartitionMap::founding(3, {});
  std::uint64_t digest = 0;
  for (const std::uint32_t count : {7, 150, 2, 18, 17, 1}) {
    for (const Move& move : all_moves(map, count)) {
      ASSERT_EQ(next_move(map, count), move);
      map = after_move(map, move, 1);
      digest = digest * 31 + move.ranges.front().first + move.to;
    }
    EXPECT_FALSE(next_move(map, count));
  }
  EXPECT_EQ(digest, 11791775497639458824U);
}

}  // namespace
}  // namespace cairn::kv
