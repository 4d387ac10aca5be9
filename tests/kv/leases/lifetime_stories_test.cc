// Which writes keep a key's lifetime, and how time passes for a store that is used alone.
#include <cerrno>
#include <ranges>

#include "cairn/kv/sim/cluster.h"
#include "kv/engine/leases/lease_reader.h"
#include "tests/kv/leases/stories.h"

namespace cairn::kv::sim {
namespace {

using namespace std::chrono_literals;

std::optional<std::string> appended(const Item* was) {
  return was != nullptr ? std::optional(was->value + "0") : std::nullopt;
}

cairn::sim::Cluster cluster_at(FeatureLevel level) {
  cairn::sim::Cluster cluster(1, {.adjust = [level](Options& options) {
                                options.partitions = 4;
                                options.feature_level = level;
                              }});
  EXPECT_TRUE(cluster.start());
  cluster.run_for(2s);
  return cluster;
}

TEST(Lifetimes, KeysThatAreRewrittenAllTheTime_EndWithTheirTtlOrLease) {
  auto cluster = cluster_at(kNewestLevel);
  KeyValue& kv = cluster.node(2);
  for (const bool leased : {false, true}) {
    const LeaseId lease = leased ? kv.grant_lease(5s).value().id : 0;
    Txn several;
    for (int i = 0; i < 8; ++i)
      several.then.push_back(TxnOp::put("txn" + std::to_string(i), "1").keeping_ttl());
    WriteBatch all;
    for (const TxnOp& put : several.then) all.put(put.key, "1");
    for (const char* key : {"update", "put", "add", "function"}) all.put(key, "1");
    kv.write(all, {.lease = lease, .ttl = leased ? Ttl() : 5s}).value();
    for (const auto end = kv.now() + 4s; kv.now() < end; cluster.run_for(100ms)) {
      kv.update("update", appended).value();
      kv.put("put", "2", {.keep_ttl = true}).value();
      kv.txn({.then = {TxnOp::add("add", 1)}}).value();
      kv.txn(several).value();
      kv.transact([](Transaction& t) {
          t.add("function", 1).put("function", "2", {.keep_ttl = true}).add("function", 1);
        }).value();
    }
    EXPECT_EQ(kv.scan({}).value().items.size(), 12U) << leased;
    cluster.run_for(2500ms);
    EXPECT_EQ(kv.scan({}).value().items.size(), 0U) << leased;
  }
  kv.put("new", "1", {.keep_ttl = true}).value();
  EXPECT_EQ(kv.get("new").value().value().ttl, 0s);
  EXPECT_EQ(code_of(kv.remove("new", {.keep_ttl = true})), Errc::kBadRequest);
  EXPECT_EQ(code_of(kv.write(WriteBatch().put("a", "").put("b", ""), {.keep_ttl = true})),
            Errc::kBadRequest);
  EXPECT_TRUE(cluster.failures().empty()) << cluster.failures().front();
}

TEST(Lifetimes, BelowLevel11_OnlyAPutThatKeepsADeadlineFails) {
  auto cluster = cluster_at(kTenthLevel);
  KeyValue& kv = cluster.node(2);
  const LeaseId lease = kv.grant_lease(1h).value().id;
  kv.put("leased", "1", {.lease = lease}).value();
  kv.put("timed", "1", {.ttl = 1h}).value();
  kv.put("permanent", "1").value();
  EXPECT_EQ(code_of(kv.update("timed", appended)), Errc::kUpgradePending);
  EXPECT_EQ(code_of(kv.put("timed", "2", {.keep_ttl = true})), Errc::kUpgradePending);
  EXPECT_TRUE(kv.update("permanent", appended) && kv.update("leased", appended));
  EXPECT_TRUE(kv.txn({.then = {TxnOp::add("timed", 1)}}).has_value());
  EXPECT_EQ(kv.get("leased").value().value().lease, lease);
  EXPECT_GT(kv.get("timed").value().value().ttl, 59min);
}

TEST(Lifetimes, ShownTtl_CountsDownBetweenEntries_AtEveryNode) {
  LeaseStory story(1);
  ASSERT_TRUE(story.begin());
  for (NodeId at = 1; at <= 3; ++at) {
    ASSERT_FALSE(story.put_with(at, "k", {.ttl = 3s}));
    story.world.run_for(300ms);
    const auto left = story.finish(story.world.get(at, "k")).value().item.value().ttl;
    EXPECT_TRUE(left > 2500ms && left < 2800ms) << left.count();
  }
}

/// A store without peers, whose clock shows a date after 2026.
class LoneStory : public Story {
 public:
  static constexpr milliseconds kToday = 24h * 600;

  explicit LoneStory(bool pauses = false, std::uint32_t partitions = 1)
      : Story(Story::options(1, 1, [=](Options& options) {
          options.partitions = partitions;
          options.peer.clear();
          options.cluster.clear();
          options.pause_expiry_while_closed = pauses;
        })) {}

  void open_at(milliseconds date) {
    start_at(date);
    expire_overdue();
  }
  void start_at(milliseconds date) {
    if (world.running(1)) world.crash(1, CrashKind::kProcess);
    world.set_wall_offset(1, date.count());
    ASSERT_TRUE(up() && at_level());
  }
  void expire_overdue() {
    bool has_expired = false;
    world.node(1).expire_overdue([&](const Result<void>&) { has_expired = true; });
    ASSERT_TRUE(world.run_until([&] { return has_expired; }, 10s));
  }
  void put_for(const std::string& key, milliseconds ttl) {
    ASSERT_TRUE(finish(world.put(1, key, "v", {.ttl = ttl})));
  }
  /// Returns the key's ttl to the nearest minute, or -1 if it is gone.
  std::int64_t minutes_of(const std::string& key) {
    const std::optional<Item> item = finish(world.get(1, key)).value().item;
    return item ? std::chrono::round<std::chrono::minutes>(item->ttl).count() : -1;
  }
};

TEST(ClosedTime, Counts_UnlessTheOptionPausesIt) {
  for (const bool pauses : {false, true}) {
    LoneStory story(pauses);
    story.open_at(LoneStory::kToday);
    story.put_for("brief", 10min);
    story.put_for("long", 60min);
    story.open_at(LoneStory::kToday + 20min);
    EXPECT_EQ(story.minutes_of("brief"), pauses ? 10 : -1);
    EXPECT_EQ(story.minutes_of("long"), pauses ? 60 : 40);

    const Revision before = story.world.node(1).engine()->revision(1);
    story.world.run_for(40s);
    EXPECT_EQ(story.world.node(1).engine()->revision(1) != before, pauses);
    EXPECT_EQ(story.minutes_of("long"), pauses ? 59 : 39);
  }
}

TEST(ClosedTime, AResetClockAddsNothing_AndNeitherDoesItsCorrection) {
  for (const milliseconds reset : {0ms, -milliseconds(SimClock::kWallStartMs)}) {
    LoneStory story;
    story.open_at(LoneStory::kToday);
    story.put_for("k", 60min);
    story.open_at(reset);
    EXPECT_EQ(story.minutes_of("k"), 60);
    story.open_at(LoneStory::kToday + 5h);
    EXPECT_EQ(story.minutes_of("k"), 60);
    story.open_at(LoneStory::kToday + 5h + 10min);
    EXPECT_EQ(story.minutes_of("k"), 50);
  }
}

TEST(ClosedTime, WhatAFullDiskKeepsFromBeingRemoved_IsHidden) {
  LoneStory story(false, 4);
  story.open_at(LoneStory::kToday);
  const LeaseRequest grant{.action = LeaseRequest::Action::kGrant, .ttl = 10min};
  const LeaseId lease = story.ask(1, grant).value().id;
  for (const char* key : {"a", "b", "c", "d", "leased"})
    ASSERT_TRUE(story.finish(story.world.put(1, key, "v", {.lease = lease})));
  story.put_for("brief", 10min);
  story.put_for("long", 60min);
  story.start_at(LoneStory::kToday + 20min);
  story.world.allow_failure(1);
  story.world.disk(1).fail_changes(1, ENOSPC);
  story.expire_overdue();
  const ReadOptions eventual{.consistency = Consistency::kEventual};
  for (const std::string key : {"brief", "leased", "long"})
    EXPECT_EQ(story.get(1, key, eventual), key == "long" ? "v" : "-") << key;
  const auto page = story.finish(story.world.scan(1, {.limit = 1, .read = eventual})).value();
  EXPECT_EQ(page.items.at(0).key, "long");
  EXPECT_EQ(story.finish(story.world.scan(1, {.count_only = true, .read = eventual}))->count, 1U);
  const raft::GroupId group = story.world.node(1).ring("brief").partition + 1;
  EXPECT_LT(story.world.node(1).engine()->leases().timers(group).now_ms, 60'000U) << "no tick ran";
}

/// Its open has given up waiting for the expiry of "k/brief", "k/leased" and their lease.
class BacklogStory : public LoneStory {
 public:
  explicit BacklogStory(std::uint32_t partitions) : LoneStory(false, partitions) {
    open_at(kToday);
    lease = ask(1, LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = 10min}).value().id;
    finish(world.put(1, "k/brief", "5", {.ttl = 10min})).value();
    finish(world.put(1, "k/leased", "5", {.lease = lease})).value();
    put_for("k/long", 60min);
    start_at(kToday + 20min);
    for (raft::GroupId group = 1; group <= partitions; ++group)
      world.node(1).engine()->leases().hide_overdue(group, milliseconds(19min).count());
  }
  LeaseId lease = 0;
};

TEST(ClosedTime, WhatReadsHide_IsAbsentForEveryWrite) {
  for (const std::uint32_t partitions : {1U, 4U}) {
    for (const std::string key : {"k/brief", "k/leased"}) {
      SCOPED_TRACE(key + " with partitions: " + std::to_string(partitions));
      {
        BacklogStory story(partitions);
        const Txn count{.then = {TxnOp::add(key, 1), TxnOp::put("other", "v")}};
        EXPECT_EQ(story.ask(1, count).value().results.at(0).number, 1);
        story.world.run_for(2s);
        EXPECT_EQ(story.get(1, key), "1");
      }
      {
        BacklogStory story(partitions);
        const auto put = story.world.put(1, key, "v", {.ttl = 1h, .keep_ttl = true});
        EXPECT_TRUE(story.finish(put).value().created);
        EXPECT_EQ(story.minutes_of(key), 60);
      }
      {
        BacklogStory story(partitions);
        EXPECT_EQ(code_of(story.finish(story.world.put(1, key, "v", {.if_absent = true}))),
                  std::nullopt);
      }
      BacklogStory story(partitions);
      const Compare none{.key = key, .scope = Compare::Scope::kPrefix};
      EXPECT_TRUE(story.ask(1, Txn{{none}, {TxnOp::put("other", "v")}}).value().succeeded);
      EXPECT_EQ(story.minutes_of("k/long"), 40);
    }
    BacklogStory story(partitions);
    EXPECT_EQ(code_of(story.finish(story.world.put(1, "new", "v", {.lease = story.lease}))),
              Errc::kLeaseNotFound);
  }
  BacklogStory story(1);
  const RangeTxn remove{.then = {{.kind = RangeOp::Kind::kRemove, .keys = {"k/", "k0"}}}};
  EXPECT_EQ(story.ask(1, remove).value().results.at(0).count, 1U);
}

TEST(ClosedTime, AfterADateThatWasAhead_EachOpenWarns_UntilThatDate) {
  const auto warnings = [](LoneStory& story) {
    const std::string log = story.world.recent_log();
    return std::ranges::distance(std::views::split(log, std::string_view("ahead of the clock"))) -
           1;
  };
  LoneStory story;
  story.open_at(LoneStory::kToday);
  story.open_at(LoneStory::kToday + 5h);
  story.put_for("k", 60min);
  EXPECT_EQ(warnings(story), 0);
  story.open_at(LoneStory::kToday + 1h);
  EXPECT_EQ(warnings(story), 1);
  story.open_at(LoneStory::kToday + 5h + 10min);
  EXPECT_EQ(warnings(story), 1);
}

TEST(Ticks, AreRareForAFarTtl_AndNoneForOneThatWasDeletedOrDropped) {
  LeaseStory story(1);
  ASSERT_TRUE(story.begin());
  const auto entries_in = [&](Time time) {
    story.world.run_for(2s);
    const raft::Index before = story.world.node(1).engine()->view()->applied(1);
    story.world.run_for(time);
    return story.world.node(1).engine()->view()->applied(1) - before;
  };
  WriteBatch puts, removes;
  for (int i = 0; i < 2500; ++i) {
    puts.put(std::to_string(i), "v");
    removes.remove(std::to_string(i));
  }
  ASSERT_TRUE(story.finish(story.world.write(1, puts, {.ttl = 10min})));
  ASSERT_TRUE(story.finish(story.world.write(1, removes)));
  ASSERT_FALSE(story.put_with(1, "k", {.ttl = 10min}) || story.put_with(1, "k", {}));
  EXPECT_EQ(entries_in(70s), 0U);
  ASSERT_FALSE(story.put_with(1, "far", {.ttl = 720h}));
  EXPECT_EQ(entries_in(70s), 1U);
  ASSERT_FALSE(story.put_with(1, "k", {.ttl = 1min}));
  EXPECT_GE(entries_in(7s), 9U) << "a failover would lose the time since the last entry";
}

TEST(ClosedTime, TheFirstOpenThatCounts_AddsNothing) {
  bool pauses = true;
  Story before(Story::options(1, 1, [&pauses](Options& options) {
    options.peer.clear();
    options.cluster.clear();
    options.pause_expiry_while_closed = pauses;
  }));
  before.world.set_wall_offset(1, LoneStory::kToday.count());
  ASSERT_TRUE(before.up() && before.at_level());
  ASSERT_TRUE(before.finish(before.world.put(1, "k", "v", {.ttl = 1h})));
  pauses = false;
  for (int opens = 0; opens < 2; ++opens) {
    before.world.crash(1, CrashKind::kProcess);
    before.world.set_wall_offset(1, milliseconds(LoneStory::kToday + 5h).count());
    ASSERT_TRUE(before.up());
    EXPECT_GT(before.finish(before.world.get(1, "k")).value().item.value().ttl, 59min);
  }
}

TEST(LoneStore, APutOutlastsAPauseOfItsProcess) {
  LoneStory story;
  story.open_at(LoneStory::kToday);
  for (int steps = 0; steps < 20; ++steps) {
    const auto put = story.world.put(1, "k", "v", {.timeout = 1s});
    story.world.run_for(Time(100 * steps));
    story.world.set_clock_rate(1, 0, 1min);
    EXPECT_EQ(code_of(story.finish(put)), std::nullopt) << steps;
  }
}

TEST(LoneStore, APutThatCannotBeLogged_NamesTheCause) {
  LoneStory story;
  story.open_at(LoneStory::kToday);
  story.world.allow_failure(1);
  story.world.disk(1).fail_changes(1, EACCES);
  const Error error = story.finish(story.world.put(1, "k", "v")).error();
  EXPECT_NE(error.detail.find("Permission denied"), std::string::npos) << error;
  EXPECT_EQ(story.get(1, "k").find("quorum"), std::string::npos);
}

TEST(ListedNodes, AreAddedOnceTheyAnswer_AndMayBeAddedByHandToo) {
  bool listed = false;
  Story story(Story::options(1, 3, [&listed](Options& options) {
    if (!listed) options.cluster.clear();
  }));
  ASSERT_TRUE(story.world.start(1) && story.ready() && story.put(1, "old", "1"));
  story.world.crash(1, CrashKind::kProcess);
  listed = true;
  ASSERT_TRUE(story.world.start(1) && story.ready());
  story.world.run_for(10s);
  EXPECT_EQ(story.world.node(1).cluster().nodes.size(), 1U);
  ASSERT_TRUE(story.up());
  story.world.run_for(5s);
  EXPECT_TRUE(story.ask(2, MemberChange{.add = {{2, "127.0.0.1:9002"}, {3, "127.0.0.1:9003"}}}));
  EXPECT_EQ(code_of(story.ask(2, MemberChange{.add = {{2, "127.0.0.1:1"}}})), Errc::kMemberExists);
  story.world.crash(1, CrashKind::kProcess);
  story.world.run_for(5s);
  EXPECT_EQ(story.get(2, "old"), "1");
}

TEST(ListedNodes, MayBeAddedByHand_BeforeTheFirstHasRecordedItsAddress) {
  bool listed = false;
  Story story(Story::options(1, 3, [&listed](Options& options) {
    if (listed) return;
    options.cluster.clear();
    options.peer.clear();
  }));
  ASSERT_TRUE(story.world.start(1) && story.ready() && story.put(1, "old", "1"));
  story.world.crash(1, CrashKind::kProcess);
  listed = true;
  ASSERT_TRUE(story.world.start(1));
  const auto added =
      story.ask(1, MemberChange{.add = {{2, "127.0.0.1:9002"}, {3, "127.0.0.1:9003"}}});
  ASSERT_TRUE(added) << added.error().detail;
  ASSERT_TRUE(story.up());
  story.world.run_for(5s);
  story.world.crash(1, CrashKind::kProcess);
  story.world.run_for(5s);
  EXPECT_EQ(story.get(2, "old"), "1");
}

}  // namespace
}  // namespace cairn::kv::sim
