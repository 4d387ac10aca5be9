#include "kv/node/replica/rpc/fan_out.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "kv/node/replica/read/scans.h"

namespace cairn::kv {
namespace {

/// Each step's result is its group and the epoch in which it began.
using Stamped = std::pair<raft::GroupId, std::uint32_t>;

/// A visit of all partitions, whose steps end when the test says so.
struct SteppedVisit {
  /// Installs the next map. Each partition has two intervals, and the groups are new and descend.
  void change_map(std::uint32_t count) {
    const std::uint32_t epoch = map.epoch() + 1;
    const PartitionMap pieces = PartitionMap::founding(2 * count, {});
    std::vector<PartitionMap::Partition> parts(count);
    for (std::uint32_t i = 0; i < 2 * count; ++i) {
      parts[i % count].group = 100 * epoch - i % count;
      parts[i % count].intervals.push_back(pieces.partitions()[i].intervals.front());
    }
    map = PartitionMap::make(epoch, {}, std::move(parts)).value();
  }

  void start(const FanOut& how) {
    const auto step = [this](std::size_t, raft::GroupId group, Callback<Stamped> done) {
      ++begun;
      running.emplace_back(Stamped{group, map.epoch()}, std::move(done));
      most_running = std::max(most_running, running.size());
      if (on_begin) on_begin();
    };
    const auto done = [this](Result<std::vector<Stamped>> all) {
      EXPECT_FALSE(outcome) << "it answers once";
      outcome = std::move(all);
    };
    gather_partitions<Stamped>(map, &PartitionMap::groups, step, done, how);
  }

  void end(std::size_t which, std::optional<Errc> failure = {}) {
    const auto step = std::move(running.at(which));
    running.erase(running.begin() + static_cast<std::ptrdiff_t>(which));
    step.second(failure ? Result<Stamped>(Error(*failure)) : Result<Stamped>(step.first));
  }

  [[nodiscard]] std::vector<Stamped> all_of_this_epoch() const {
    std::vector<Stamped> all;
    for (const raft::GroupId group : map.groups()) all.emplace_back(group, map.epoch());
    return all;
  }

  PartitionMap map = PartitionMap::founding(3, {});
  std::function<void()> on_begin;
  std::vector<std::pair<Stamped, Callback<Stamped>>> running;
  std::size_t begun = 0;
  std::size_t most_running = 0;
  std::optional<Result<std::vector<Stamped>>> outcome;
};

TEST(FanOutTest, InAnyOrderAndUnderChanges_TheAnswerCoversOneMap_WithinTheBound) {
  for (std::uint32_t seed = 1; seed <= 1000; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    const auto draw = [&](std::size_t n) { return static_cast<std::uint32_t>(random() % n); };
    SteppedVisit visit;
    visit.change_map(1 + draw(30));
    std::uint32_t changes = draw(4);
    const auto end_step = [&](std::size_t which) {
      if (changes > 0 && draw(8) == 0) {
        --changes;
        visit.change_map(1 + draw(30));
      }
      const raft::GroupId group = visit.running.at(which).first.first;
      const bool gone = visit.map.partition_of_group(group) == kNoPartition && draw(2) == 0;
      visit.end(which, gone ? std::optional(Errc::kNoLeader) : std::nullopt);
    };
    visit.on_begin = [&] {
      if (draw(3) < seed % 4) end_step(visit.running.size() - 1);
    };
    const FanOut how{.awaits_all = draw(2) == 0, .running_max = 1 + draw(12)};
    visit.start(how);
    while (!visit.running.empty()) {
      ASSERT_FALSE(visit.outcome);
      end_step(draw(visit.running.size()));
    }
    ASSERT_TRUE(visit.outcome && *visit.outcome);
    ASSERT_EQ(**visit.outcome, visit.all_of_this_epoch());
    ASSERT_LE(visit.most_running, how.running_max);
  }
}

TEST(FanOutTest, AStepThatEnds_MakesRoomForTheNextAtOnce) {
  SteppedVisit visit;
  visit.start({.running_max = 2});
  EXPECT_EQ(visit.begun, 2u);
  visit.end(1);
  EXPECT_EQ(visit.begun, 3u);
}

TEST(FanOutTest, TheFirstFailure_IsTheAnswer_AndNothingMoreBegins) {
  for (const bool awaits_all : {false, true}) {
    SteppedVisit visit;
    visit.start({.awaits_all = awaits_all, .running_max = 2});
    visit.end(1, Errc::kTimeout);
    EXPECT_EQ(visit.outcome.has_value(), !awaits_all);
    visit.end(0, Errc::kIo);
    EXPECT_EQ(visit.outcome.value().error().code, Errc::kTimeout);
    EXPECT_EQ(visit.begun, 2u);
  }
}

TEST(FanOutTest, ANodeThatStops_RepeatsNothing_ThoughTheMapHasChanged) {
  SteppedVisit visit;
  visit.start({});
  visit.change_map(5);
  visit.end(0, Errc::kNoLeader);
  visit.end(0, Errc::kShuttingDown);
  visit.end(0);
  EXPECT_EQ(visit.outcome.value().error().code, Errc::kShuttingDown);
  EXPECT_EQ(visit.begun, 3u);
}

TEST(FanOutTest, AMapThatKeepsChanging_EndsTheVisit) {
  SteppedVisit visit;
  visit.change_map(1);
  visit.start({.attempts_max = 3});
  while (!visit.running.empty()) {
    visit.change_map(1);
    visit.end(0);
  }
  EXPECT_EQ(visit.outcome.value().error().code, Errc::kNoLeader);
  EXPECT_EQ(visit.begun, 3u);
}

TEST(FanOutTest, NoPartitionsOrThousandsThatAnswerAtOnce_NeedNoWait) {
  for (const std::uint32_t count : {0u, kPartitionsMax}) {
    SteppedVisit visit;
    visit.map = PartitionMap::founding(count, {});
    visit.on_begin = [&visit] { visit.end(0); };
    visit.start({.running_max = 1});
    EXPECT_EQ(visit.outcome.value().value(), visit.all_of_this_epoch());
  }
}

TEST(FanOutTest, AScanOfOneTag_FollowsItsKeysToTheirNewGroup) {
  SteppedVisit node;
  const ScanOptions options{.prefix = "{tag}/"};
  std::vector<raft::GroupId> asked, owners{node.map.group_of("tag")};
  const auto source = [&](std::size_t, raft::GroupId group, const EngineView::Range&,
                          const Callback<PageReply>& page) {
    asked.push_back(group);
    if (asked.size() == 1) node.change_map(7);
    page(PageReply{{}, group});
  };
  Revision answered_by = 0;
  scan_groups(node.map, std::bind_front(groups_of_scan, options), options, source,
              [&](const Result<ScanResult>& result) { answered_by = result.value().revision; });
  owners.push_back(node.map.group_of("tag"));
  EXPECT_EQ(asked, owners);
  EXPECT_EQ(answered_by, owners.back());
}

}  // namespace
}  // namespace cairn::kv
