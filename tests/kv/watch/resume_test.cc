// A watch goes on from its cursor, whatever has happened to the cluster (hazards K8, K9 and K11).
#include <string>
#include <vector>

#include "tests/kv/watch/watch_story.h"

namespace cairn::kv::sim {
namespace {

/// Makes the database flush and the log end early, so that only the event log has old events.
void forgetful(Options& o) {
  o.log_entries_kept = 100;
  o.unflushed_entries_max = 1000;
  o.memory_bytes = 1u << 20;
}

void write_past_the_log(WatchStory& story, NodeId at) {
  for (int round = 0; round < 15; ++round) {
    std::vector<CallPtr<PutResult>> calls;
    for (int i = 0; i < 20; ++i)
      calls.push_back(
          story.world.put(at, "z" + std::to_string(round * 20 + i), std::string(400, 'v')));
    for (const auto& call : calls) ASSERT_TRUE(story.finish(call));
  }
  story.world.run_for(seconds{2});
}

TEST(WatchResume, LeaderDies_TheCursorGoesOnAtAnotherNode) {
  for (const std::uint64_t seed : seeds(3)) {
    WatchStory story(seed);
    ASSERT_TRUE(story.up());
    const NodeId leader = story.leader_up();
    const NodeId other = story.other_than(leader);
    WatchOptions watch = story.begin(leader);
    story.put_many(leader, 0, 3);
    EXPECT_EQ(story.read_on(leader, watch), many_lines(0, 3));
    const auto waiting = story.await(other, story.begin(other, {.key = "k7"}));
    story.put_many(leader, 3, 6);
    story.world.crash(leader, CrashKind::kPower);
    story.put_many(other, 6, 9);
    EXPECT_EQ(story.read(other, watch), many_lines(3, 9));
    EXPECT_EQ(story.lines(waiting), Lines{"k7=7"});
  }
}

TEST(WatchResume, CursorIsAheadOfTheNode_ItCatchesUpAndRepeatsNothing) {
  WatchStory story(1);
  ASSERT_TRUE(story.up());
  const NodeId leader = story.leader_up();
  const NodeId behind = story.other_than(leader);
  story.world.isolate(behind);
  story.put_many(leader, 0, 3);
  const auto call = story.await(behind, story.begin(leader));
  story.world.rejoin(behind);
  story.put_many(leader, 3, 4);
  EXPECT_EQ(story.lines(call), many_lines(3, 4));
}

TEST(WatchResume, NodeAlone_KeepsEveryEventOverStopsAndCrashes) {
  for (const std::uint64_t seed : seeds(3)) {
    WatchStory story(seed, 1, forgetful);
    ASSERT_TRUE(story.up());
    const WatchOptions watch = story.begin(1, {.prefix = "k"});
    int written = 0;
    const auto write = [&] {
      story.put_many(1, written, written + 3);
      write_past_the_log(story, 1);
      story.put_many(1, written + 3, written + 6);
      written += 6;
    };
    for (const CrashKind kind :
         {CrashKind::kProcess, CrashKind::kLoseUnsynced, CrashKind::kPowerTorn}) {
      write();
      story.world.crash(1, kind);
      ASSERT_TRUE(story.up());
      ASSERT_EQ(story.read(1, watch), many_lines(0, written));
    }
    write();
    ASSERT_TRUE(story.world.stop(1) && story.up());
    EXPECT_EQ(story.read(1, watch), many_lines(0, written));
  }
}

TEST(WatchResume, PowerGoesAtAnyChangeOfTheDisk_NoAnsweredWriteIsMissed) {
  for (std::uint64_t change = 1; change < 150; change += 3) {
    WatchStory story(change, 1, forgetful);
    ASSERT_TRUE(story.up());
    const WatchOptions watch = story.begin(1);
    story.world.crash_at_change(1, change, CrashKind::kPowerTorn);
    const std::string value(8000, 'v');
    Lines expected;
    for (int i = 0; story.world.running(1) && i < 500; ++i)
      (void)story.finish(story.world.put(1, "k" + std::to_string(100 + i), value));
    ASSERT_TRUE(story.up());
    const auto list = story.finish(story.world.scan(1, {}));
    for (const Item& item : list->items) expected.push_back(item.key + "=" + item.value);
    ASSERT_TRUE(story.read(1, watch) == expected);
  }
}

TEST(WatchResume, NodeGetsASnapshot_AsksAReplicaForWhatItSkipped) {
  for (const std::uint64_t seed : seeds(2)) {
    WatchStory story(seed, 3, forgetful);
    ASSERT_TRUE(story.up());
    const NodeId leader = story.leader_up();
    const NodeId down = story.other_than(leader);
    const WatchOptions watch = story.begin(down, {.prefix = "k"});
    story.put_many(down, 0, 2);
    ASSERT_TRUE(story.world.stop(down));
    story.put_many(leader, 2, 5);
    write_past_the_log(story, leader);
    ASSERT_TRUE(story.up());
    story.put_many(down, 5, 7);
    EXPECT_EQ(story.read(down, watch), many_lines(0, 7));
    EXPECT_GT(story.metric(down, "cairn_watch_relayed_total"), 0) << "there was no snapshot";
    EXPECT_EQ(story.read(down, {.prefix = "k", .after = 0}), many_lines(0, 7));
  }
}

TEST(WatchResume, SnapshotArrivesUnderAWaitingPoll_ItGetsTheSkippedEvent) {
  WatchStory story(1, 3, [](Options& o) {
    forgetful(o);
    o.timeout = seconds{60};
  });
  ASSERT_TRUE(story.up());
  const NodeId leader = story.leader_up();
  const NodeId away = story.other_than(leader);
  const auto call = story.await(away, {.prefix = "k"});
  story.world.isolate(away);
  story.put_many(leader, 0, 1);
  write_past_the_log(story, leader);
  story.world.rejoin(away);
  EXPECT_EQ(story.lines(call), many_lines(0, 1));
  EXPECT_GT(story.metric(away, "cairn_watch_relayed_total"), 0) << "there was no snapshot";
}

TEST(WatchResume, NodeWithoutAReplica_WaitsThroughTheDeathOfTheOneItAsked) {
  for (const std::uint64_t seed : seeds(2)) {
    WatchStory story(seed, 4);
    ASSERT_TRUE(story.up());
    const NodeId at = story.without_replica();
    story.put_many(at, 0, 1);
    WatchOptions watch = story.begin(at);
    story.put_many(at, 1, 3);
    EXPECT_EQ(story.read_on(at, watch), many_lines(1, 3));
    const auto call = story.await(at, watch);
    story.world.run_for(seconds{12});
    story.world.crash(story.leader_up(), CrashKind::kPower);
    story.put_many(at, 3, 4);
    EXPECT_EQ(story.lines(call), many_lines(3, 4));
    const auto cut_off = story.await(at, {});
    story.world.isolate(at);
    EXPECT_EQ(story.lines(cut_off), Lines{"? no_leader"});
  }
}

TEST(WatchResume, ReplicasMove_EveryNodeGoesOn) {
  for (const std::uint64_t seed : seeds(2)) {
    WatchStory story(seed, 3);
    ASSERT_TRUE(story.up());
    const WatchOptions watch = story.begin(1);
    story.put_many(1, 0, 3);
    std::vector<CallPtr<EventBatch>> calls;
    for (const NodeId at : story.world.running()) calls.push_back(story.await(at, {}));
    const NodeId four = story.world.add_node();
    ASSERT_TRUE(story.world.start(four));
    ASSERT_TRUE(story.change(1, adding(four)));
    ASSERT_TRUE(story.settled(3));
    ASSERT_TRUE(story.change(1, {.replicas = 2}));
    ASSERT_TRUE(story.settled(5));
    story.put_many(four, 3, 4);
    for (const auto& call : calls) EXPECT_EQ(story.lines(call), many_lines(3, 4));
    for (const NodeId at : story.world.running())
      EXPECT_EQ(story.read(at, watch), many_lines(0, 4)) << "at node " << at;
  }
}

TEST(WatchResume, EventFilesAreDamaged_AnotherReplicaAnswers) {
  WatchStory story(1, 3, forgetful);
  ASSERT_TRUE(story.up());
  const WatchOptions watch = story.begin(1, {.prefix = "k"});
  story.put_many(1, 0, 3);
  write_past_the_log(story, 1);
  story.put_many(1, 3, 6);
  story.world.disk(1).flip_bit(
      story.world.options_of(1).data_dir + "/events/events-0000000000000001", 1000, 0);
  EXPECT_EQ(story.read(1, watch), many_lines(0, 6));
  EXPECT_EQ(story.metric(1, "cairn_event_log_failures_total"), 1);
}

}  // namespace
}  // namespace cairn::kv::sim
