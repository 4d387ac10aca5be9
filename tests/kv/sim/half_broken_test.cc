// Requests get around a node that is frozen or cut off, while its connections stay open.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "kv/engine/core/timeline.h"
#include "kv/sim/run.h"
#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

/// Four nodes. Partition 0 has no replica on the node `outsider`.
class HalfBrokenStory : public Story {
 public:
  explicit HalfBrokenStory(std::uint64_t seed, std::uint32_t partitions = 1)
      : Story(Story::options(seed, 4, [partitions](Options& o) { o.partitions = partitions; })) {}

  std::string key_in(std::uint32_t partition) {
    std::string key = "a";
    while (world.node(1).ring(key).partition != partition) key += 'a';
    return key;
  }

  bool prepare(FeatureLevel level = kNewestLevel) {
    if (!up() || !at_level(level) || !put(1, "k1", "v") || !put(1, "k2", "v")) return false;
    world.run_for(seconds{2});
    const std::vector<NodeId> wanted = world.node(1).cluster().partitions.at(0).wanted;
    while (std::ranges::count(wanted, outsider) != 0) ++outsider;
    return true;
  }

  /// The call must succeed well before its timeout of five seconds.
  template <class T>
  void expect_soon(const std::string& what, const CallPtr<T>& call) {
    ++open;
    call->then = [this, what](Call<T>& ended) {
      --open;
      EXPECT_TRUE(ended.ok()) << what << ": " << ended.answer.value().error().message();
      EXPECT_LT((ended.answered - ended.invoked) / milliseconds{1}, 2400) << what;
    };
  }
  bool all_answered() {
    return world.run_until([this] { return open == 0; }, seconds{20});
  }

  NodeId outsider = 1;
  int open = 0;
};

TEST(HalfBrokenTest, LeaderIsFrozen_EveryKindOfRequestTurnsToTheNewOne) {
  for (const std::uint64_t seed : seeds(2)) {
    HalfBrokenStory s(seed);
    ASSERT_TRUE(s.prepare());
    World& world = s.world;
    const NodeId at = s.outsider;
    const auto lease =
        s.ask(at, LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = seconds{600}});
    const auto page = s.finish(world.scan(at, {.prefix = "k", .limit = 1}));
    ASSERT_TRUE(lease && page && page->next);

    world.pause(s.leader_up(), seconds{60});
    s.expect_soon("get", world.get(at, "k1"));
    s.expect_soon("put", world.put(at, "k3", "v"));
    s.expect_soon("list", world.scan(at, {.prefix = "k"}));
    s.expect_soon("next page", world.scan(at, {.prefix = "k", .cursor = *page->next}));
    s.expect_soon("txn", world.request(at, Txn{.then = {TxnOp::get("k1")}}));
    s.expect_soon("range", world.request(at, RangeRead{.keys = {"k1"}}));
    s.expect_soon("usage", world.request(at, UsageRequest{}));
    s.expect_soon("history", world.request(at, HistoryRequest{}));
    s.expect_soon("quotas", world.request(at, QuotaRequest{}));
    s.expect_soon("settings", world.request(at, ConfigRequest{}));
    s.expect_soon("lease", world.request(at, LeaseRequest{.id = lease->id}));
    s.expect_soon("leases", world.request(at, LeaseListRequest{}));
    s.expect_soon("lock", world.request(at, LockRequest{.name = "k1"}));
    s.expect_soon("locks", world.request(at, LockListRequest{}));
    const WatchOptions watch{.key = "k3", .after = page->revision};
    s.expect_soon("watch", world.request(at, EventsRequest{.watch = watch, .wait = seconds{9}}));
    EXPECT_TRUE(s.all_answered());
  }
}

TEST(HalfBrokenTest, AnyReplicaIsFrozen_EventualReadsSoonPassItBy) {
  HalfBrokenStory s(1);
  ASSERT_TRUE(s.prepare());
  for (NodeId frozen = 1; frozen <= 4; ++frozen) {
    if (frozen == s.outsider) continue;
    s.world.pause(frozen, seconds{5});
    const ScanOptions list{.read = {.consistency = Consistency::kEventual}};
    s.expect_soon("list", s.world.scan(s.outsider, list));
    s.world.run_for(seconds{3});
    const ReadOptions hasty{.consistency = Consistency::kEventual, .timeout = milliseconds{200}};
    EXPECT_EQ(s.get(s.outsider, "k1", hasty), "v");
    s.world.run_for(seconds{4});
  }
}

TEST(HalfBrokenTest, DecideIsHeldUpUntilItIsAborted_TheTransactionIsTriedAgain) {
  HalfBrokenStory s(1, /*partitions=*/2);
  ASSERT_TRUE(s.prepare());
  const Txn txn{.then = {TxnOp::put(s.key_in(0), "v"), TxnOp::put(s.key_in(1), "v")}};
  NodeId at = 1;
  while (at == s.world.leader(1) || at == s.world.leader(2)) ++at;
  for (const raft::GroupId may_decide : {1, 2}) {
    ASSERT_TRUE(s.ask(at, txn));
    s.world.run_for(seconds{1});
    s.world.network().clog(at, s.world.leader(may_decide));
    s.expect_soon("txn", s.world.request(at, txn));
    s.world.run_for(milliseconds{1600});
    s.world.network().unclog_all();
    EXPECT_TRUE(s.all_answered());
  }
}

TEST(HalfBrokenTest, LeaderIsDeposedWithWritesInItsLog_TheyGoToTheNextOne) {
  HalfBrokenStory s(1);
  ASSERT_TRUE(s.prepare());
  const NodeId leader = s.leader_up();
  s.world.isolate(leader);
  for (int i = 0; i < 20; ++i) {  // More than the next leader writes.
    s.expect_soon("put", s.world.put(leader, "k" + std::to_string(i), "v"));
    s.world.run_for(milliseconds{2});
  }
  s.world.run_for(milliseconds{1000});
  s.world.rejoin(leader);
  EXPECT_TRUE(s.all_answered());
}

/// Counts the entries that a replica refused because their session had expired.
class ExpiredSessions final : private Observer {
 public:
  explicit ExpiredSessions(World& world) : world_(world) { world_.observe(this); }
  ~ExpiredSessions() override { world_.dismiss(this); }

  int refusals = 0;

 private:
  void on_applied(const EntriesApplied& event) override {
    for (const ApplyResult& result : event.results)
      if (result.answer && result.answer->session_unknown) ++refusals;
  }

  World& world_;
};

TEST(HalfBrokenTest, SessionHasExpired_AllWritesUnderWayAreDoneInANewOne) {
  constexpr FeatureLevel kWallClocksEndSessions = kTimelineLevel - 1;
  HalfBrokenStory s(1);
  for (NodeId node = 1; node <= 4; ++node) s.world.offer_level(node, kWallClocksEndSessions);
  ExpiredSessions expired(s.world);
  ASSERT_TRUE(s.prepare(kWallClocksEndSessions));
  ASSERT_TRUE(s.put(s.outsider, "k", "opens a session"));
  for (const NodeId node : s.world.running()) s.world.set_wall_offset(node, 3'600'000);
  s.world.run_for(seconds{15});  // The cluster's date follows a jump that has lasted ten seconds.
  for (int i = 0; i < 5; ++i) s.expect_soon("put", s.world.put(s.outsider, "k", "v"));
  EXPECT_TRUE(s.all_answered());
  EXPECT_GT(expired.refusals, 0);
}

TEST(HalfBrokenTest, StuckListsHoldTheMemory_LargeOnesWaitOrAreRefused_SmallOnesPass) {
  Story s(Story::options(1));
  ASSERT_TRUE(s.up() && s.at_level() && s.put(1, "small", "v"));
  for (int i = 0; i < 12; ++i)
    ASSERT_TRUE(s.put(1, "big/" + std::to_string(i), std::string(50'000, 'v')));
  s.converge();
  s.world.isolate(1);
  for (int i = 0; i < 2; ++i) (void)s.world.scan(1, {.prefix = "big/"});
  const auto list = [&s](const char* prefix, seconds timeout) {
    return s.world.scan(
        1, {.prefix = prefix, .read = {.consistency = Consistency::kEventual, .timeout = timeout}});
  };
  const auto patient = list("big/", seconds{20});
  EXPECT_EQ(s.finish(list("small", seconds{1})).value().items.size(), 1u);
  EXPECT_EQ(s.finish(list("big/", seconds{1})).error().code, Errc::kOverloaded);
  EXPECT_FALSE(patient->done());
  EXPECT_EQ(s.finish(patient).value().items.size(), 12u);
  const std::vector<Sample> all = s.world.node(1).metrics();
  EXPECT_EQ(std::ranges::find(all, "cairn_list_pins", &Sample::name)->value, 0);
}

LockRequest waiting_for(const std::string& name) {
  return {.action = LockRequest::Action::kAcquire,
          .name = name,
          .ttl = seconds{600},
          .wait = seconds{300},
          .idempotency_key = "waiter"};
}

TEST(HalfBrokenTest, WaitsAtANodeThatIsCutOff_EndAfterTwoTimeouts_AndGoOnElsewhere) {
  for (const bool has_replica : {true, false}) {
    HalfBrokenStory s(1);
    ASSERT_TRUE(s.prepare());
    const NodeId at = has_replica ? s.leader_up() : s.outsider, other = s.other_than(at);
    const auto held = s.ask(
        other,
        LockRequest{.action = LockRequest::Action::kAcquire, .name = "l", .ttl = seconds{600}});
    ASSERT_TRUE(held && held->granted);
    const auto waiter = s.world.request(at, waiting_for("l"));
    const auto observer =
        s.world.request(at, LockRequest{.name = "l", .wait = seconds{300}, .token = held->token});
    s.world.run_for(seconds{2});

    s.world.isolate(at);
    s.world.run_for(seconds{8});
    EXPECT_FALSE(waiter->done());
    s.world.run_for(seconds{4});
    ASSERT_TRUE(waiter->done() && observer->done());
    EXPECT_EQ(waiter->answer->error().code, Errc::kNoLeader);
    EXPECT_EQ(waiter->answer->error().committed, Committed::kUnknown);
    EXPECT_EQ(observer->answer->error().code, Errc::kNoLeader);

    const auto again = s.world.request(other, waiting_for("l"));
    ASSERT_TRUE(s.ask(
        other,
        LockRequest{.action = LockRequest::Action::kRelease, .name = "l", .token = held->token}));
    EXPECT_TRUE(s.finish(again).value().granted);
  }
}

TEST(HalfBrokenTest, Elections_EndNoWaitForALock_HoweverShortItsTimeout) {
  HalfBrokenStory s(1);
  ASSERT_TRUE(s.prepare());
  ASSERT_TRUE(s.ask(
      1, LockRequest{.action = LockRequest::Action::kAcquire, .name = "l", .ttl = seconds{600}}));
  LockRequest hasty = waiting_for("l");
  hasty.timeout = milliseconds{100};
  const auto waiter = s.world.request(s.outsider, hasty);
  for (int election = 0; election < 4; ++election) {
    s.world.run_for(seconds{4});
    s.world.pause(s.leader_up(), seconds{2});
  }
  s.world.run_for(seconds{4});
  EXPECT_FALSE(waiter->done());
}

TEST(HalfBrokenTest, RandomRuns_LoseAMinorityForGood_AndTheirCallsAreJudged) {
  RunRequest request{.profile = "partitions", .nodes = 4, .length = milliseconds{500}};
  while (!draw_plan(request).value().outage) ++request.seed;
  const RunResult result = run(request);
  EXPECT_EQ(result.failure, "");
  EXPECT_EQ(result.probes.at("minority-failed-for-good"), 1u);
  EXPECT_GE(result.probes.at("oracle-availability"), 20u);
}

TEST(HalfBrokenTest, RandomRuns_JudgeTheCallsOfAPartition_WhileAnotherGroupCannotServe) {
  RunRequest request{.seed = 81, .profile = "links", .nodes = 5};  // Such runs are rare.
  std::uint64_t judged = 0;
  for (int runs = 0; runs < 40 && judged == 0; ++runs, ++request.seed) {
    const RunResult result = run(request);
    EXPECT_EQ(result.failure, "") << "seed " << request.seed;
    judged = result.probes.at("oracle-despite-other-groups");
  }
  EXPECT_GT(judged, 0u);
}

TEST(HalfBrokenTest, NodeThawsTooLateToAskItsPeers_ItsWatcherIsNotToldThatEventsAreGone) {
  Story story(Story::options(1, 3, [](Options& o) { o.log_entries_kept = 100; }));
  World& world = story.world;
  ASSERT_TRUE(story.up() && story.at_level() && story.put(1, "other", "v"));
  const NodeId leader = story.leader_up();
  const NodeId frozen = story.other_than(leader);
  const auto listed = story.finish(world.scan(frozen, {}));
  ASSERT_TRUE(listed);
  const EventsRequest request{
      .watch = {.key = "k", .after = listed->revision}, .wait = seconds{1}, .timeout = seconds{2}};
  const auto poll = world.request(frozen, request);
  world.run_for(milliseconds{100});

  world.isolate(frozen);
  world.pause(frozen, seconds{5});
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(story.put(leader, "k", std::to_string(i)));
  world.run_for(seconds{4});
  world.rejoin(frozen);  // It gets a snapshot, and so none of the events.
  const auto late = story.finish(poll);
  ASSERT_FALSE(late);
  // The snapshot ends its wait, unless its deadline has done so first.
  EXPECT_TRUE(late.error().code == Errc::kNoLeader || late.error().code == Errc::kTimeout)
      << late.error().message();

  const auto again = story.finish(world.request(frozen, request));
  ASSERT_TRUE(again) << again.error().message();
  EXPECT_EQ(again->events.size(), 200u);
}

}  // namespace
}  // namespace cairn::kv::sim
