// Polls whose callers take batch after batch, so that they stay parked.
#include <cstdint>
#include <string>

#include "raft/random.h"
#include "tests/kv/watch/watch_story.h"

namespace cairn::kv::sim {
namespace {

TEST(TakenBatches, LeaveThePollWaiting_AndItsAnswerGoesOnBehindThem) {
  WatchStory story(1, 1);
  ASSERT_TRUE(story.up());
  Lines taken;
  std::string first_cursor;
  EventsRequest request{.watch = story.begin(1, {.prefix = "a/"}), .wait = seconds{5}};
  request.take = [&](const EventBatch& batch) {
    if (taken.empty()) first_cursor = batch.cursor;
    for (const std::string& line : lines_of(batch.events)) taken.push_back(line);
    return true;
  };
  const auto call = story.world.request(1, request);
  for (const char* key : {"a/1", "b/1", "a/2"}) story.put(1, key, "v");
  story.world.run_for(milliseconds{100});
  EXPECT_EQ(taken, (Lines{"a/1=v", "a/2=v"}));
  EXPECT_FALSE(call->done());
  EXPECT_EQ(story.metric(1, "cairn_watch_events_total"), 2);
  EXPECT_EQ(story.lines(call), Lines());
  EXPECT_EQ(story.read(1, {.prefix = "a/", .cursor = first_cursor}), Lines{"a/2=v"});
}

/// A node alone with one watcher of the key "watched".
struct BusyNode {
  BusyNode() {
    EXPECT_TRUE(story.up());
    EventsRequest request{.watch = story.begin(1, {.key = "watched"}), .wait = seconds{5}};
    request.take = [this](const EventBatch& /*batch*/) {
      told_at = story.world.now();
      return true;
    };
    (void)story.world.request(1, request);
    story.world.run_for(milliseconds{100});
  }
  /// Puts the watched key behind so many others, and returns when that was answered.
  Time put_behind(int others) {
    for (int i = 0; i < others; ++i) (void)story.world.put(1, "other/" + std::to_string(i), "v");
    const auto call = story.world.put(1, "watched", "v");
    EXPECT_TRUE(story.finish(call));
    return call->answered;
  }
  Time await_event() {
    EXPECT_TRUE(story.world.run_until([this] { return told_at != Time{0}; }, seconds{1}));
    return told_at;
  }

  WatchStory story{1, 1};
  Time told_at{0};
};

TEST(EventsAndWrites, OneWrite_IsToldAtOnce) {
  BusyNode node;
  const Time answered = node.put_behind(0);
  EXPECT_LE(node.await_event(), answered);
}

TEST(EventsAndWrites, AfterALargeBatch_EventsLeaveWhileTheNextIsSynced) {
  BusyNode node;
  const Time answered = node.put_behind(40);
  EXPECT_EQ(node.told_at, Time{0});
  const auto next = node.story.world.put(1, "other/next", "v");
  EXPECT_LT(node.await_event(), answered + milliseconds{3});
  EXPECT_FALSE(next->done());
}

TEST(EventsAndWrites, AfterTheLastLargeBatch_EventsWaitFourMillisecondsAtMost) {
  BusyNode node;
  const Time answered = node.put_behind(40);
  EXPECT_LT(node.await_event(), answered + milliseconds{5});
}

TEST(TakenBatches, TakenOrDeclinedAtRandom_OverAnIsolation_NoneIsLostOrToldTwice) {
  for (const std::uint64_t seed : seeds(3)) {
    WatchStory story(seed);
    ASSERT_TRUE(story.up());
    const NodeId leader = story.leader_up(), follower = story.other_than(leader);
    raft::Random random(seed);
    Lines told;
    int taken = 0;
    EventsRequest request{.watch = story.begin(follower, {.prefix = "k"}), .wait = seconds{1}};
    const auto tell = [&](const EventBatch& batch) {
      for (const std::string& line : lines_of(batch.events)) told.push_back(line);
      request.watch.cursor = batch.cursor;
    };
    request.take = [&](const EventBatch& batch) {
      if (random.between(0, 3) == 0) return false;
      tell(batch);
      ++taken;
      return true;
    };
    auto call = story.world.request(follower, request);
    for (int n = 0; n < 90; ++n) {
      if (n == 30) story.world.isolate(follower);
      if (n == 50) story.world.rejoin(follower);
      story.put(leader, "k" + std::to_string(n), std::to_string(n));
      story.put(leader, "other", "v");
      story.world.run_for(milliseconds{random.between(0, 40)});
      if (!call->done()) continue;
      if (call->ok()) tell(**call->answer);
      call = story.world.request(follower, request);
    }
    if (const auto last = story.finish(call)) tell(*last);
    for (const std::string& line : story.read(follower, request.watch)) told.push_back(line);
    EXPECT_EQ(told, many_lines(0, 90));
    EXPECT_GT(taken, 10);
  }
}

}  // namespace
}  // namespace cairn::kv::sim
