// What a watch tells, what it refuses, and how its waits end.
#include <stop_token>
#include <string>
#include <vector>

#include "tests/kv/watch/watch_story.h"

namespace cairn::kv::sim {
namespace {

TEST(Watch, FromNowOn_ShowsLaterWritesOnly_EvenOnASlowFollower) {
  for (const std::uint64_t seed : seeds(3)) {
    WatchStory story(seed);
    ASSERT_TRUE(story.up());
    const NodeId leader = story.leader_up();
    const NodeId follower = story.other_than(leader);
    story.world.stall(follower, milliseconds{100});
    story.put(leader, "before", "1");
    const WatchOptions watch = story.begin(follower);
    story.put(leader, "after", "2");
    EXPECT_EQ(story.read(follower, watch), Lines{"after=2"});
  }
}

TEST(Watch, Events_TellOutcomesAndNotCommands) {
  WatchStory story(1, 1);
  ASSERT_TRUE(story.up());
  const WatchOptions watch = story.begin(1);
  const auto first = story.finish(story.world.put(1, "a/1", "x", {.idempotency_key = "once"}));
  ASSERT_TRUE(story.finish(story.world.put(1, "a/1", "x", {.idempotency_key = "once"})));
  ASSERT_FALSE(story.finish(story.world.put(1, "a/1", "no", {.if_absent = true})));
  ASSERT_TRUE(story.finish(story.world.remove(1, "absent")));
  const auto second = story.finish(story.world.put(1, "a/1", "y"));
  story.put(1, "a/2", "z");
  ASSERT_TRUE(story.finish(story.world.remove_prefix(1, "a/")));

  const auto batch = story.poll(1, watch);
  ASSERT_TRUE(batch);
  ASSERT_EQ(lines_of(batch->events), (Lines{"a/1=x", "a/1=y", "a/2=z", "-a/1", "-a/2"}));
  const Item& item = batch->events[1].item;
  EXPECT_EQ(item.create_revision, first->revision);
  EXPECT_EQ(item.mod_revision, second->revision);
  EXPECT_EQ(item.version, 2u);
  EXPECT_EQ(batch->events[4].item.mod_revision, batch->revision);
  EXPECT_EQ(batch->events[3].cursor, "") << "its revision goes on";
  EXPECT_EQ(story.read(1, {.cursor = batch->events[2].cursor}), (Lines{"-a/1", "-a/2"}));
}

TEST(Watch, TransactionsAndExpiries_AreTold) {
  WatchStory story(1, 1);
  ASSERT_TRUE(story.up() && story.at_level());
  const WatchOptions watch = story.begin(1, {.previous = true});
  story.put(1, "sum", "40");
  const auto lease =
      story.ask(1, LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = seconds{1}});
  ASSERT_TRUE(lease);
  ASSERT_TRUE(story.finish(story.world.put(1, "leased", "1", {.lease = lease->id})));
  ASSERT_TRUE(story.ask(1, Txn{.conditions = {Compare::absent("sum")},
                               .then = {TxnOp::put("never", "1")},
                               .otherwise = {TxnOp::add("sum", 2), TxnOp::put("b", "1")}}));
  story.world.run_for(seconds{5});
  const auto batch = story.poll(1, watch);
  ASSERT_EQ(lines_of(batch->events),
            (Lines{"sum=40", "leased=1", "sum=42 was 40", "b=1", "-leased was 1"}));
  EXPECT_EQ(batch->events[1].item.lease, lease->id);
  EXPECT_EQ(batch->events[2].item.mod_revision, batch->events[3].item.mod_revision);
  EXPECT_TRUE(batch->events[4].expired);
  EXPECT_EQ(batch->events[4].previous->lease, lease->id);
}

TEST(Watch, AfterTheRevisionOfAList_InOnePartitionOfMany_LosesNothing) {
  WatchStory story(1, 1, [](Options& o) { o.partitions = 8; });
  ASSERT_TRUE(story.up() && story.at_level());
  story.put(1, "{a}1", "1");
  story.put_many(1, 0, 3);
  const auto list = story.finish(story.world.scan(1, {.prefix = "{a}"}));
  const auto call = story.await(1, {.prefix = "{a}", .after = list->revision});
  story.put(1, "{a}2", "2");
  EXPECT_EQ(story.lines(call), Lines{"{a}2=2"});
}

TEST(Watch, KeyPrefixRangeAndFilters_SelectTheSameForWaitingAndLatePolls) {
  const std::vector<std::pair<WatchOptions, Lines>> cases = {
      {{.key = "b"}, {"b=1", "b=3"}},
      {{.prefix = "b"}, {"b=1", "bb=2", "b=3", "-bb"}},
      {{.start = "a1", .end = "bb"}, {"b=1", "b=3"}},
      {{.start = "bb"}, {"bb=2", "c=4", "-bb"}},
      {{.only = kv::Event::Kind::kRemove}, {"-bb"}},
      {{.prefix = "bb", .only = kv::Event::Kind::kPut}, {"bb=2"}},
      {{.prefix = "b", .latest = true}, {"b=3", "-bb"}},
      {{.prefix = "b", .previous = true}, {"b=1", "bb=2", "b=3 was 1", "-bb was 2"}},
  };
  WatchStory story(1, 1);
  ASSERT_TRUE(story.up());
  std::vector<CallPtr<EventBatch>> waiting;
  for (const auto& [watch, expected] : cases) waiting.push_back(story.await(1, watch));
  WriteBatch batch;
  batch.put("a", "0").put("b", "1").put("bb", "2").put("b", "3").put("c", "4").remove("bb");
  ASSERT_TRUE(story.finish(story.world.write(1, batch)));
  for (std::size_t i = 0; i < cases.size(); ++i) {
    SCOPED_TRACE(i);
    EXPECT_EQ(story.lines(waiting[i]), cases[i].second);
    WatchOptions late = cases[i].first;
    late.after = 0;
    EXPECT_EQ(story.read(1, late), cases[i].second);
  }
}

TEST(Watch, BytesMax_EndsABatchBetweenRevisions) {
  WatchStory story(1, 1);
  ASSERT_TRUE(story.up());
  WatchOptions watch = story.begin(1, {.bytes_max = 1});
  ASSERT_TRUE(story.finish(story.world.write(1, WriteBatch().put("a", "1").put("b", "2"))));
  story.put(1, "c", "3");
  const auto first = story.poll(1, watch);
  EXPECT_EQ(lines_of(first->events), (Lines{"a=1", "b=2"}));
  EXPECT_TRUE(first->more);
  EXPECT_EQ(first->revision, first->events.back().item.mod_revision);
  watch.cursor = first->cursor;
  const auto second = story.poll(1, watch);
  EXPECT_EQ(lines_of(second->events), Lines{"c=3"});
  EXPECT_FALSE(second->more);
}

TEST(Watch, AfterTheRevisionOfAList_LosesNothing) {
  WatchStory story(1);
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 3);
  const auto list = story.finish(story.world.scan(2, {.prefix = "k"}));
  ASSERT_EQ(list->items.size(), 3u);
  story.put_many(1, 3, 6);
  EXPECT_EQ(story.read(3, {.prefix = "k", .after = list->revision}), many_lines(3, 6));
}

TEST(Watch, WaitEnds_WithProgressPastOtherKeys) {
  WatchStory story(1);
  ASSERT_TRUE(story.up());
  const auto call = story.await(2, {.key = "quiet"}, seconds{3});
  const auto put = story.finish(story.world.put(1, "other", "1"));
  const auto batch = story.finish(call);
  ASSERT_TRUE(batch);
  EXPECT_GE(call->answered - call->invoked, seconds{3});
  EXPECT_EQ(lines_of(batch->events), Lines());
  EXPECT_EQ(batch->revision, put->revision);
}

TEST(Watch, BadRequests_AreRefused) {
  WatchStory other(2, 1);
  ASSERT_TRUE(other.up());
  WatchStory story(1, 1, [](Options& o) { o.partitions = 8; });
  ASSERT_TRUE(story.up());
  EXPECT_EQ(story.refusal(1, {.key = "a", .prefix = "a"}), Errc::kBadRequest);
  EXPECT_EQ(story.refusal(1, {.prefix = "{a}", .start = "{a}1"}), Errc::kBadRequest);
  EXPECT_EQ(story.refusal(1, {.start = "{a}2", .end = "{a}1"}), Errc::kBadRequest);
  EXPECT_EQ(story.refusal(1, {.key = std::string(5000, 'k')}), Errc::kKeyTooLarge);
  EXPECT_EQ(story.refusal(1, {.key = "a", .cursor = "00ff"}), Errc::kBadRequest);
  EXPECT_EQ(story.refusal(1, {.key = "a", .cursor = other.begin(1).cursor}), Errc::kBadRequest);
  const auto put = story.finish(story.world.put(1, "{a}1", "1"));
  EXPECT_EQ(story.refusal(1, {.key = "{a}1", .after = put->revision + 1}), Errc::kBadRequest);
  EXPECT_EQ(story.read(1, {.start = "{a}", .end = "{b}", .after = 0}), Lines{"{a}1=1"});
  EXPECT_EQ(story.read(1, {.prefix = "{a}", .after = 0}), Lines{"{a}1=1"});
  EXPECT_EQ(story.read(1, {.start = "{a}0", .end = "{a}2", .after = 0}), Lines{"{a}1=1"});
}

TEST(Watch, WaitingPolls_AreBounded_Cancelled_AndEndedByAStop) {
  WatchStory story(1, 1, [](Options& o) { o.watchers_max = 2; });
  ASSERT_TRUE(story.up());
  std::stop_source stop;
  const auto cancelled = story.await(1, {}, seconds{600}, stop.get_token());
  const auto staying = story.await(1, {});
  EXPECT_EQ(story.refusal(1, {}), Errc::kOverloaded);
  stop.request_stop();
  EXPECT_EQ(story.lines(cancelled), Lines{"? cancelled"});
  EXPECT_EQ(story.metric(1, "cairn_watch_polls"), 1);
  EXPECT_EQ(story.lines(story.await(1, {}, seconds{600}, stop.get_token())), Lines{"? cancelled"});
  ASSERT_TRUE(story.world.stop(1));
  EXPECT_EQ(story.lines(staying), Lines{"? shutting_down"});
}

TEST(Watch, NodeIsCutOff_ItsWatchersLearnOfIt) {
  for (const bool leads : {true, false}) {
    WatchStory story(1);
    ASSERT_TRUE(story.up());
    const NodeId at = leads ? story.leader_up() : story.other_than(story.leader_up());
    const WatchOptions watch = story.begin(at);
    const auto long_wait = story.await(at, watch);
    const auto short_wait = story.await(at, watch, seconds{2});
    story.world.isolate(at);
    EXPECT_EQ(story.lines(short_wait), Lines{"? no_leader"});
    EXPECT_EQ(story.lines(long_wait), Lines{"? no_leader"});
  }
}

TEST(Watch, Previous_OfAnItemOlderThanTheWindow_IsKnownOnEveryReplica) {
  WatchStory story(1, 3, [](Options& o) { o.watch_window = seconds{2}; });
  ASSERT_TRUE(story.up());
  const auto old = story.finish(story.world.put(1, "a", "old"));
  story.put(1, "b", "old");
  story.world.run_for(seconds{4});
  const WatchOptions watch = story.begin(1, {.key = "a", .previous = true});
  story.world.run_for(milliseconds{100});
  const WatchOptions plain = story.begin(1, {.key = "b"});
  story.put(1, "a", "new");
  story.put(1, "b", "new");
  story.world.crash(1, CrashKind::kProcess);
  const auto batch = story.poll(2, watch);
  ASSERT_TRUE(batch) << batch.error().message();
  ASSERT_EQ(lines_of(batch->events), Lines{"a=new was old"});
  EXPECT_EQ(batch->events[0].previous->mod_revision, old->revision);
  EXPECT_EQ(batch->events[0].previous->version, 1u);
  // Nobody had asked for what b was, and no answer is better than a wrong one.
  EXPECT_EQ(story.refusal(2, {.key = "b", .cursor = plain.cursor, .previous = true}),
            Errc::kCompacted);
}

TEST(Watch, BeyondTheWindow_IsCompacted_AndItsFilesGo) {
  WatchStory story(1, 1, [](Options& o) { o.watch_window = seconds{8}; });
  ASSERT_TRUE(story.up());
  const WatchOptions stale = story.begin(1);
  story.put(1, "a", "1");
  ASSERT_TRUE(story.world.stop(1) && story.up());
  EXPECT_GT(story.metric(1, "cairn_event_log_file_bytes"), 0);
  story.world.run_for(seconds{6});
  WatchOptions idle = stale;
  EXPECT_EQ(story.read_on(1, idle), Lines{"a=1"});
  story.world.run_for(seconds{6});
  EXPECT_EQ(story.metric(1, "cairn_event_log_file_bytes"), 0);
  story.put(1, "b", "2");
  const auto gone = story.poll(1, stale);
  ASSERT_FALSE(gone);
  EXPECT_EQ(gone.error().code, Errc::kCompacted);
  EXPECT_EQ(story.read(1, {.after = gone.error().revision}), Lines{"b=2"});
  EXPECT_EQ(story.read(1, {.after = 0}), Lines{"b=2"});
  EXPECT_EQ(story.read(1, idle), Lines{"b=2"}) << "an old cursor that has missed nothing";
}

TEST(Watch, SummaryOfExpiredEvents_CountsInTheMetric_AlsoAfterARestart) {
  WatchStory story(1, 1, [](Options& o) {
    o.watch_window = seconds{8};
    o.etcd = "127.0.0.1:2379";
  });
  ASSERT_TRUE(story.up());
  story.put_many(1, 0, 20);
  story.world.run_for(seconds{20});
  const auto summary = story.world.disk(1).file_size("node/events/summary");
  ASSERT_TRUE(summary && *summary > 0);
  const auto expect_all_counted = [&story] {
    wal::MemoryFileSystem& disk = story.world.disk(1);
    const std::vector<std::string> names = disk.list("node/events").value();
    std::uint64_t bytes = 0;
    for (const std::string& name : names) bytes += disk.file_size("node/events/" + name).value();
    EXPECT_EQ(story.metric(1, "cairn_event_log_file_bytes"), bytes);
  };
  expect_all_counted();
  ASSERT_TRUE(story.world.stop(1) && story.up());
  expect_all_counted();
}

// Hazard K10.
TEST(Watch, SlowWatcher_ReadsFromFiles_UntilTheBytesAreExceeded) {
  constexpr std::uint64_t kKept = 400'000;
  WatchStory story(1, 1, [](Options& o) {
    o.memory_bytes = 1u << 20;
    o.watch_bytes_max = kKept;
  });
  ASSERT_TRUE(story.up());
  const WatchOptions watch = story.begin(1, {.prefix = "k"});
  const auto write = [&](int from, int to) {
    for (int i = from; i < to; ++i) {
      story.put(1, "filler", std::string(10'000, 'f'));
      story.put_many(1, i, i + 1);
    }
    story.world.run_for(seconds{1});
  };
  write(0, 30);
  EXPECT_EQ(story.read(1, watch), many_lines(0, 30));
  EXPECT_GT(story.metric(1, "cairn_watch_slow_reads_total"), 0);
  write(30, 60);
  EXPECT_EQ(story.read(1, watch), Lines{"? compacted"});
  EXPECT_LE(story.metric(1, "cairn_event_log_file_bytes"), kKept);
  EXPECT_LE(story.metric(1, "cairn_event_log_memory_bytes"), 64u << 10);
}

TEST(Watch, ManyWatchersOfALargeValue_AllGetIt_MostFromTheReadExecutor) {
  WatchStory story(1, 1);
  ASSERT_TRUE(story.up());
  std::vector<CallPtr<EventBatch>> calls;
  for (int i = 0; i < 10; ++i) calls.push_back(story.await(1, {}));
  const std::string value(600'000, 'v');
  story.put(1, "a", value);
  for (const auto& call : calls) EXPECT_TRUE(story.lines(call) == Lines{"a=" + value});
  EXPECT_EQ(story.metric(1, "cairn_watch_slow_reads_total"), 8);
}

TEST(Watch, DiskFillsUp_EventsGiveWay_AndLiveWatchersGoOn) {
  WatchStory story(1, 1, [](Options& o) { o.memory_bytes = 1u << 20; });
  story.world.set_disk_size(1, 32u << 20);
  ASSERT_TRUE(story.up());
  for (int i = 0; i < 20; ++i) story.put(1, "a", std::string(10'000, 'v'));
  story.world.run_for(seconds{1});
  ASSERT_GT(story.metric(1, "cairn_event_log_file_bytes"), 100'000);
  wal::MemoryFileSystem& disk = story.world.disk(1);
  const auto ballast = disk.open("/ballast", wal::OpenMode::kCreate);
  ASSERT_TRUE((*ballast)->truncate((29u << 20) - disk.used_bytes()));
  story.world.run_for(seconds{11});  // An idle node without peers looks at its disk seldom.
  EXPECT_EQ(story.metric(1, "cairn_event_log_file_bytes"), 0);
  const auto call = story.await(1, {});
  ASSERT_TRUE(story.finish(story.world.remove(1, "a")));
  EXPECT_EQ(story.lines(call), Lines{"-a"});
}

}  // namespace
}  // namespace cairn::kv::sim
