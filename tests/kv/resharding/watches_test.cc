// Watches and their cursors while the partitions change.
#include <deque>

#include "tests/kv/resharding/resharding.h"
#include "tests/kv/watch/watch_story.h"

namespace cairn::kv::sim {
namespace {

using WatchedReshard = WithWatches<ReshardStory>;

/// Polls all the time, and takes the batches that it is offered.
struct SteadyWatcher {
  NodeId at = 0;
  WatchOptions watch{};
  Lines seen{};
  CallPtr<EventBatch> call{};

  bool take(const EventBatch& batch) {
    for (const std::string& line : lines_of(batch.events)) seen.push_back(line);
    watch.cursor = batch.cursor;
    return true;
  }
  void go_on(WatchedReshard& s) {
    if (call && !call->done()) return;
    if (call) {
      const auto batch = s.finish(call);
      ASSERT_TRUE(batch) << batch.error().message();
      take(*batch);
    }
    call = s.world.request(at, EventsRequest{.watch = watch,
                                             .wait = seconds{600},
                                             .take = std::bind_front(&SteadyWatcher::take, this)});
  }
};

std::vector<WatchOptions> watches_of_each_kind(const std::string& tag) {
  return {{.key = tag + "k"}, {.prefix = tag}, {.prefix = "{"}, {.start = "a", .end = "~"}};
}

TEST(ReshardedWatchTest, OpenWatchesAtAnyNode_GetEachEventOnce_WithItsPreviousItem) {
  std::deque<SteadyWatcher> watchers;
  WatchedReshard s(1, 1, 4);
  const std::string tag = "{" + s.key_that(true) + "}", key = tag + "k";
  ASSERT_TRUE(s.put(1, key, "0"));
  for (WatchOptions watch : watches_of_each_kind(tag)) {
    watch.previous = true;
    for (const NodeId at : {s.replicas(1).front(), s.without_replica()})
      watchers.push_back({at, s.begin(at, watch)});
  }
  const auto watch_for = [&](int turns) {
    for (; turns > 0; --turns, s.world.run_for(milliseconds{10}))
      for (SteadyWatcher& one : watchers) one.go_on(s);
  };
  Lines written;
  for (const std::uint32_t count : {2U, 4U, 1U, 3U}) {
    ASSERT_TRUE(s.request_partitions(count));
    for (int after = 0; after < 2; after += s.world.node(1).cluster().resharding ? 0 : 1) {
      watch_for(3);
      const std::string value = std::to_string(written.size() + 1);
      ASSERT_TRUE(s.put(1, key, value) && written.size() < 1000);
      written.push_back(key + "=" + value + " was " + std::to_string(written.size()));
    }
  }
  watch_for(100);
  for (const SteadyWatcher& one : watchers) EXPECT_EQ(one.seen, written) << "at " << one.at;
}

TEST(ReshardedWatchTest, PositionsFromBeforeManyChanges_GoOnAtAnyNode) {
  WatchedReshard s(2, 1, 4);
  const std::string tag = "{" + s.key_that(true) + "}", key = tag + "k";
  const Revision first = s.finish(s.world.put(1, "A", "v")).value().revision;
  std::vector<WatchOptions> watches;
  for (const WatchOptions& watch : watches_of_each_kind(tag)) {
    watches.push_back(s.begin(1, watch));
    for (const Revision after : {first, Revision{0}}) watches.emplace_back(watch).after = after;
  }
  Lines written;
  for (const std::uint32_t count : {2U, 1U, 5U, 3U}) {
    ASSERT_TRUE(s.put(1, key, std::to_string(count)) && s.reshard(count));
    written.push_back(key + "=" + std::to_string(count));
    for (const WatchOptions& watch : watches)
      for (const NodeId at : s.world.running()) ASSERT_EQ(s.read(at, watch), written);
  }
}

TEST(ReshardedWatchTest, AllReplicasMoveToOtherNodes_TheFormerOnesGiveTheEarlierEvents) {
  for (const std::uint32_t founded_with : {1U, 6U}) {
    WatchedReshard s(7, founded_with, 2, [](Options& options) { options.replicas = 1; });
    std::vector<WatchOptions> watches{s.begin(1, {.prefix = "k", .previous = true})};
    std::vector<Lines> written(13);  // for each watch
    for (std::size_t i = 1; i < written.size(); ++i)
      watches.push_back(s.begin(1, {.key = "k" + std::to_string(i)}));
    const auto write_and_read = [&](const std::string& value) {
      for (std::size_t i = 1; i < written.size(); ++i) {
        const std::string key = "k" + std::to_string(i);
        ASSERT_TRUE(s.put(1, key, value));
        written[i].push_back(key + "=" + value);
      }
      s.world.run_for(seconds{3});  // The replicas that are no longer wanted have gone by then.
      for (const NodeId at : s.world.running()) {
        EXPECT_THAT(s.read(at, watches[0]), testing::SizeIs(12 * written[1].size())) << at;
        for (std::size_t i = 1; i < written.size(); ++i)
          ASSERT_EQ(s.read(at, watches[i]), written[i]) << "at " << at;
      }
    };
    write_and_read("before");
    for (const std::uint32_t count : {7U, 12U, 2U}) {
      const NodeId added = s.world.add_node();
      ASSERT_TRUE(s.world.start(added));
      const std::uint64_t epoch = s.world.node(1).cluster().epoch;
      ASSERT_TRUE(s.change(1, adding(added)) && s.settled(epoch + 1) && s.reshard(count));
      write_and_read(std::to_string(count));
    }
  }
}

TEST(ReshardedWatchTest, FormerReplicasRestart_AndStillGiveTheEarlierEvents) {
  for (const std::uint32_t count : {6U, 9U}) {
    WatchedReshard s(8, 6, 2, [](Options& options) { options.replicas = 1; });
    const WatchOptions watch = s.begin(1, {.prefix = "k"});
    s.put_many(1, 0, 20);
    ASSERT_TRUE(count == 6 || s.reshard(count));
    const NodeId added = s.world.add_node();
    const std::uint64_t epoch = s.world.node(1).cluster().epoch;
    ASSERT_TRUE(s.world.start(added) && s.change(1, adding(added)) && s.settled(epoch + 1));
    s.world.run_for(seconds{3});  // The replicas that are no longer wanted have gone by then.
    ASSERT_TRUE(s.world.stop(1));
    s.world.crash(2, CrashKind::kPower);
    ASSERT_TRUE(s.up());
    for (const NodeId at : s.world.running()) EXPECT_THAT(s.read(at, watch), testing::SizeIs(20));
  }
}

TEST(ReshardedWatchTest, NodeThatMissedTheSplit_ReportsNoProgressPastTheMovedKey) {
  WatchedReshard s(3);
  const std::string key = s.key_that(true);
  const WatchOptions one = s.begin(1, {.key = key}), all = s.begin(1);
  ASSERT_TRUE(s.world.stop(3) && s.reshard(2));
  ASSERT_TRUE(s.put(1, key, "moved") && s.put(1, s.key_that(false), "stayed"));
  ASSERT_TRUE(s.world.start(3));
  const auto of_one = s.await(3, one), of_all = s.await(3, all);
  EXPECT_EQ(s.lines(of_one), Lines{key + "=moved"});
  EXPECT_THAT(s.lines(of_all), testing::Contains(key + "=moved"));
}

TEST(ReshardedWatchTest, IdlePollsFromNow_OutliveTheirPartition_AndCauseNoEntries) {
  WatchedReshard s(4, 1, 4, [](Options& options) {
    options.watch_window = seconds{2};
    options.history = seconds{0};
  });
  const std::string tag = "{" + s.key_that(true) + "}";
  const WatchOptions left_behind = s.begin(1);
  const NodeId holder = s.replicas(1).front();
  std::vector<CallPtr<EventBatch>> polls;
  for (const WatchOptions& watch : watches_of_each_kind(tag))
    for (const NodeId at : {holder, s.without_replica()}) polls.push_back(s.await(at, watch));
  for (const std::uint32_t count : {4U, 2U, 3U}) {
    ASSERT_TRUE(s.reshard(count));
    s.world.run_for(seconds{6});
  }
  const auto revisions = [&s] {
    std::vector<Revision> all;
    for (const raft::GroupId group : {1U, 2U, 3U})
      all.push_back(s.world.node(s.replicas(group).front()).engine()->revision(group));
    return all;
  };
  const std::vector<Revision> at_rest = revisions();
  s.world.run_for(seconds{12});
  EXPECT_EQ(revisions(), at_rest);
  ASSERT_TRUE(s.put(1, tag + "k", "v"));
  for (const auto& poll : polls) EXPECT_EQ(s.lines(poll), Lines{tag + "k=v"});
  EXPECT_EQ(s.read(1, left_behind), Lines{"? compacted"});
}

TEST(ReshardedWatchTest, InitialItems_GoOnAcrossSplitsAndMerges) {
  WatchedReshard s(5);
  s.put_many(1, 0, 9);
  WatchOptions watch{.prefix = "k", .bytes_max = 1, .initial = true};
  Lines seen;
  for (const std::uint32_t count : {3U, 1U, 2U}) {
    const auto batch = s.poll(count, watch);
    ASSERT_TRUE(batch) << batch.error().message();
    for (const std::string& line : lines_of(batch->events)) seen.push_back(line);
    watch.cursor = batch->cursor;
    ASSERT_TRUE(s.reshard(count));
  }
  s.put_many(1, 9, 10);
  for (const std::string& line : s.read_on(2, watch)) seen.push_back(line);
  EXPECT_EQ(seen, many_lines(0, 10));
}

TEST(ReshardedWatchTest, InitialItemsOfHundredsOfPartitions_HaveShortCursors_AndMissNoChange) {
  WatchedReshard s(6, 500, 2, [](Options& options) { options.replicas = 1; });
  s.put_many(1, 0, 4);
  WatchOptions watch{.prefix = "k", .bytes_max = 1, .initial = true};
  const EventBatch first = s.poll(1, watch).value();
  EXPECT_EQ(lines_of(first.events), Lines{"k0=0"});
  EXPECT_LT(first.cursor.size(), 256U);
  ASSERT_TRUE(s.put(1, "k2", "new"));
  watch.cursor = first.cursor;
  EXPECT_EQ(s.read_on(2, watch), (Lines{"k1=1", "k3=3", "k2=new"}));
}

}  // namespace
}  // namespace cairn::kv::sim
