#include "kv/cluster/placement/partition_map.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>
#include <string>
#include <vector>

namespace cairn::kv {
namespace {

using MapParts = std::vector<PartitionMap::Partition>;
constexpr std::uint64_t kTopPosition = ~std::uint64_t{0};

/// Cuts the circle at random, with many cuts close together, and deals the pieces out.
MapParts random_partitions(std::mt19937_64& random) {
  const std::size_t count = 1 + random() % 20;
  std::set<std::uint64_t> ends{kTopPosition};
  for (const std::size_t wanted = count + random() % 60; ends.size() < wanted;)
    ends.insert(random() >> (random() % 2 * (random() % 64)));
  std::vector<HashInterval> pieces;
  pieces.reserve(ends.size());
  for (const std::uint64_t last : ends)
    pieces.push_back({pieces.empty() ? 0 : pieces.back().last + 1, last});
  std::shuffle(pieces.begin(), pieces.end(), random);
  MapParts parts(count);
  for (std::size_t i = 0; i < pieces.size(); ++i) {
    PartitionMap::Partition& part = parts[i < count ? i : random() % count];
    if (i < count) part.group = static_cast<raft::GroupId>(1 + 10 * i + random() % 10);
    part.intervals.push_back(pieces[i]);
  }
  std::shuffle(parts.begin(), parts.end(), random);
  return parts;
}

std::uint32_t owner_by_search(const MapParts& parts, std::uint64_t position) {
  for (std::uint32_t p = 0; p < parts.size(); ++p)
    for (const HashInterval& interval : parts[p].intervals)
      if (interval.first <= position && position <= interval.last) return p;
  return kNoPartition;
}

std::string refusal_of_map(MapParts parts, std::uint32_t epoch = 2, HashParams hash = {}) {
  const auto map = PartitionMap::make(epoch, hash, std::move(parts));
  return map ? "" : map.error().detail.substr(map.error().detail.find(": ") + 2);
}

TEST(PartitionMapTest, AFoundingMap_IsHashTimesCount_WithGroupsFromOne) {
  __extension__ using Product = unsigned __int128;
  std::mt19937_64 random(1);
  for (std::uint32_t count = 1; count <= kPartitionsMax; count += count < 40 ? 1 : 507) {
    const HashParams hash{.seed = random()};
    const PartitionMap map = PartitionMap::founding(count, hash);
    const auto expected = [count](std::uint64_t at) {
      return static_cast<std::uint32_t>((Product{at} * count) >> 64);
    };
    const MapParts parts(map.partitions().begin(), map.partitions().end());
    ASSERT_EQ(PartitionMap::make(1, hash, parts).value(), map);
    for (std::uint32_t p = 0; p < count; ++p) {
      ASSERT_EQ(map.group_of_partition(p), p + 1);
      ASSERT_EQ(map.partition_of_group(p + 1), p);
      for (const std::uint64_t at : {parts[p].intervals[0].first, parts[p].intervals[0].last}) {
        ASSERT_EQ(expected(at), p);
        ASSERT_EQ(map.owner_of_position(at), p);
      }
    }
    for (int i = 0; i < 200; ++i) {
      const std::string key = std::to_string(random());
      ASSERT_EQ(map.group_of(key), expected(hash_bytes(key, hash)) + 1);
    }
  }
}

TEST(PartitionMapTest, AnyMap_FindsTheOwnerThatASearchFinds) {
  for (std::uint32_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    const MapParts parts = random_partitions(random);
    const HashParams hash{.seed = seed};
    const PartitionMap map = PartitionMap::make(seed, hash, parts).value();
    ASSERT_EQ(map.epoch(), seed);
    for (std::uint32_t p = 0; p < parts.size(); ++p) {
      ASSERT_EQ(map.groups().at(p), parts[p].group);
      ASSERT_EQ(map.partition_of_group(map.group_of_partition(p)), p);
      for (const HashInterval& interval : parts[p].intervals) {
        ASSERT_EQ(map.owner_of_position(interval.first), p);
        ASSERT_EQ(map.owner_of_position(interval.last), p);
      }
    }
    for (int i = 0; i < 100; ++i) {
      const std::string tag = std::to_string(random());
      const std::uint32_t owner = owner_by_search(parts, hash_bytes(tag, hash));
      ASSERT_EQ(map.partition_of(tag), owner);
      ASSERT_EQ(map.group_of("a{" + tag + "}b"), parts[owner].group);
    }
  }
}

TEST(PartitionMapTest, AnyGapOrOverlap_EvenOfOnePosition_IsRefused) {
  for (std::uint32_t seed = 1; seed <= 500; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    MapParts parts = random_partitions(random);
    std::vector<HashInterval>& intervals = parts[random() % parts.size()].intervals;
    HashInterval& victim = intervals[random() % intervals.size()];
    switch (seed % 6) {
      case 0:
        ++victim.first;
        break;
      case 1:
        --victim.first;
        break;
      case 2:
        ++victim.last;
        break;
      case 3:
        --victim.last;
        break;
      case 4:
        intervals.push_back({victim.last, victim.last});
        break;
      default:
        intervals.pop_back();
    }
    ASSERT_NE(refusal_of_map(parts), "");
  }
}

TEST(PartitionMapTest, ARefusal_SaysWhatIsWrong) {
  const HashInterval low{0, 9}, high{10, kTopPosition};
  EXPECT_EQ(refusal_of_map({{1, {low}}, {2, {high}}}), "");
  EXPECT_EQ(refusal_of_map({}), "position 0 has no owner");
  EXPECT_EQ(refusal_of_map({{1, {low}}}), "position 10 has no owner");
  EXPECT_EQ(refusal_of_map({{1, {low, high}}, {2, {high}}}), "position 10 has two owners");
  EXPECT_EQ(refusal_of_map({{1, {}}, {2, {low, high}}}),
            "partition 1 follows one that has no interval");
  for (const raft::GroupId group : {kMetadataGroup, raft::GroupId{1}, kNoGroup})
    EXPECT_EQ(refusal_of_map({{1, {low}}, {group, {high}}}),
              "partition 1 needs a group of its own, from 1 to 65535");
  EXPECT_EQ(refusal_of_map({{1, {low, high}}}, 0), "its epoch must be at least 1");
  EXPECT_EQ(refusal_of_map({{1, {low, high}}}, 2, {.id = 9}), "its hash function is unknown");
  EXPECT_EQ(refusal_of_map(MapParts(kPartitionsMax + 1)), "it has more than 4096 partitions");
  EXPECT_EQ(refusal_of_map({{1, std::vector<HashInterval>(PartitionMap::kIntervalsMax + 1)}}),
            "it has more than 65536 intervals");
}

TEST(PartitionMapTest, WhatIsNotInTheMap_GetsAnAnswerToo) {
  const PartitionMap map = PartitionMap::make(2, {}, {{7, {{0, kTopPosition}}}}).value();
  EXPECT_EQ(map.group_of_partition(1), kNoGroup);
  for (const raft::GroupId group : {kMetadataGroup, raft::GroupId{1}, kNoGroup})
    EXPECT_EQ(map.partition_of_group(group), kNoPartition);
  EXPECT_EQ(map.group_name(7), "partition 0");
  EXPECT_EQ(map.group_name(1), "group 1");
  EXPECT_EQ(map.group_name(kMetadataGroup), "the metadata group");
  EXPECT_EQ(PartitionMap().size(), 0u);
  EXPECT_EQ(PartitionMap().group_of("key"), kNoGroup);
  EXPECT_NE(map, PartitionMap::founding(1, {}));
}

}  // namespace
}  // namespace cairn::kv
