// Writers that are faster than compactions are slowed down, and everything else goes on.
#include <algorithm>
#include <string>
#include <vector>

#include "tests/kv/sim/story.h"

namespace cairn::kv::sim {
namespace {

constexpr std::uint64_t kFastMerges = 1u << 30, kSlowMerges = 256u << 10, kStuckMerges = 1u << 10;

/// A write buffer takes an eighth of `memory`, and four writers offer about 700 KiB a second.
class SlowMerges : public Story {
 public:
  SlowMerges(std::uint64_t seed, std::size_t nodes, std::uint64_t memory = 2u << 20,
             std::uint32_t partitions = 1)
      : Story(with_merges(seed, nodes, memory, partitions)) {
    EXPECT_TRUE(up() && at_level());
    world.run_for(seconds{1});
    leader = leader_up();
    EXPECT_TRUE(put(leader, "other", "1"));
  }
  ~SlowMerges() { stopped = true; }

  void start_writers(NodeId at) {
    for (int writer = 0; writer < 4; ++writer) write(at);
  }

  /// For so long, a get, a renewal and a lock are each answered at once.
  void expect_service(NodeId at, Time span) {
    using Lock = LockRequest::Action;
    const auto lease =
        ask(at, LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = seconds{2}});
    ASSERT_TRUE(lease) << lease.error().message();
    for (const Time end = world.now() + span; world.now() < end; world.run_for(milliseconds{250})) {
      const Time begun = world.now();
      ASSERT_EQ(get(at, "other"), "1");
      ASSERT_TRUE(
          ask(at, LeaseRequest{.action = LeaseRequest::Action::kKeepAlive, .id = lease->id}));
      const auto lock = ask(at, LockRequest{.action = Lock::kAcquire, .name = "lock"});
      ASSERT_TRUE(lock && lock->granted);
      ASSERT_TRUE(
          ask(at, LockRequest{.action = Lock::kRelease, .name = "lock", .token = lock->token}));
      ASSERT_LT(world.now() - begun, milliseconds{500});
    }
  }

  double metric(NodeId at, const std::string& name) {
    const std::vector<Sample> samples = world.node(at).metrics();
    const auto found = std::ranges::find(samples, name, &Sample::name);
    return found != samples.end() ? found->value : -1;
  }
  std::string warnings(NodeId at) {
    std::string all;
    for (const NodeWarning& one : world.node(at).status().warnings)
      all += (one.urgent ? "urgent: " : "") + one.text;
    return all;
  }
  NodeId follower(NodeId nth) const { return (leader - 1 + nth) % 3 + 1; }

  NodeId leader = 0;
  std::string prefix = "bulk/";
  bool stopped = false;
  std::uint64_t written = 0;
  std::vector<std::string> refused;

 private:
  static WorldOptions with_merges(std::uint64_t seed, std::size_t nodes, std::uint64_t memory,
                                  std::uint32_t partitions) {
    WorldOptions options = Story::options(seed, nodes, [=](Options& o) {
      o.memory_bytes = memory;
      o.partitions = partitions;
      o.log_bytes_kept = 1u << 20;
      if (nodes == 1) o.value_file_threshold = 0;  // Only then do these values fill the tables.
    });
    options.unchecked_options = true;
    options.merge_bytes_per_second = kFastMerges;
    return options;
  }

  void write(NodeId at) {
    if (stopped) return;
    const std::string key = prefix + std::to_string(keys_.next());
    world.put(at, key, std::string(4096, 'v'))->then = [this, at, key](Call<PutResult>& call) {
      if (stopped) return;
      world.at(world.now() + milliseconds{20}, [this, at] { write(at); });
      if (call.ok()) return void(++written);
      EXPECT_EQ(call.answer->error().code, Errc::kOverloaded) << call.answer->error().message();
      EXPECT_EQ(call.answer->error().committed, Committed::kNo);
      EXPECT_GE(call.answered - call.invoked, seconds{4}) << "it waits for most of its timeout";
      refused.push_back(key);
    };
  }

  raft::Random keys_ = world.random("keys");
};

TEST(SlowMergesTest, OneNode_SlowsItsWriters_AndSaysSo) {
  for (const std::uint64_t seed : seeds(2)) {
    SlowMerges story(seed, 1);
    story.world.merges(1).set_rate(kSlowMerges);
    story.start_writers(1);
    double backlog = 0;
    for (int i = 0; i < 15; ++i) {
      story.expect_service(1, seconds{2});
      backlog = std::max(backlog, story.metric(1, "cairn_merge_backlog_bytes"));
    }
    EXPECT_GT(backlog, 0);
    EXPECT_EQ(story.world.merges(1).blocks(), 0u);
    EXPECT_GT(story.written * 4096, 30 * kSlowMerges / 5);
    EXPECT_NE(story.world.recent_log().find("writes are slowed down"), std::string::npos);
    EXPECT_TRUE(story.world.run_until(
        [&] { return story.warnings(1).find("writes are slowed down to") != std::string::npos; },
        seconds{5}));

    story.world.merges(1).set_rate(kFastMerges);
    story.world.run_for(seconds{3});
    EXPECT_EQ(story.warnings(1), "");
  }
}

TEST(SlowMergesTest, ApplyThatHangs_LargeWritesDoNotPileUpBehindIt) {
  SlowMerges story(1, 1, 32u << 20);
  story.world.hang_disk(1, seconds{1}, World::Io::kApply);
  std::vector<CallPtr<PutResult>> puts;
  for (int i = 0; i < 24; ++i) {
    puts.push_back(story.world.put(1, std::to_string(i), std::string(1'000'000, 'v')));
    story.world.run_for(milliseconds{20});
  }
  raft::Index unapplied = 0;
  for (const auto& group : story.world.node(1).groups()) unapplied += group.commit - group.applied;
  EXPECT_GE(unapplied, 8u);
  EXPECT_LE(unapplied, 14u) << "a quarter of the memory, and those that were answered early";
  for (const auto& put : puts) EXPECT_TRUE(story.finish(put));
}

TEST(SlowMergesTest, MergesThatHardlyMove_WritesAreRefusedAsNotCommitted_AtAnyNode) {
  for (const std::uint64_t seed : seeds(2)) {
    SlowMerges story(seed, 3, 8u << 20);
    story.world.merges(story.leader).set_rate(kStuckMerges);
    const NodeId at = story.follower(seed % 2);
    story.start_writers(at);
    story.expect_service(at, seconds{25});
    EXPECT_EQ(story.world.merges(story.leader).blocks(), 0u);
    ASSERT_FALSE(story.refused.empty());
    EXPECT_TRUE(story.world.run_until(
        [&] { return story.warnings(story.leader).starts_with("urgent: writes are slowed"); },
        seconds{5}));

    story.stopped = true;
    story.world.merges(story.leader).set_rate(kFastMerges);
    story.converge();
    for (const std::string& key : story.refused) EXPECT_EQ(story.get(at, key), "-");
  }
}

TEST(SlowMergesTest, OneSlowFollower_SlowsNobody_AndPassesItsReadsOn) {
  for (const std::uint64_t seed : seeds(2)) {
    SlowMerges story(seed, 3);
    const NodeId slow = story.follower(1);
    story.world.merges(slow).set_rate(kSlowMerges / 8);
    story.start_writers(story.leader);
    story.expect_service(slow, seconds{5});
    EXPECT_GT(story.world.merges(slow).blocks(), 0u);
    EXPECT_GT(story.written, 600u);
  }
}

TEST(SlowMergesTest, SlowFollowerThatTheMajorityNeeds_SlowsTheWriters_UntilItIsLost) {
  for (const std::uint64_t seed : seeds(2)) {
    SlowMerges story(seed, 3);
    const NodeId slow = story.follower(1), spare = story.follower(2);
    story.world.crash(spare, CrashKind::kProcess);
    story.world.merges(slow).set_rate(kSlowMerges / 4);
    story.start_writers(story.leader);
    story.expect_service(story.leader, seconds{10});
    EXPECT_EQ(story.world.merges(slow).blocks(), 0u);
    EXPECT_NE(story.warnings(story.leader).find("node " + std::to_string(slow) + " cannot compact"),
              std::string::npos);

    ASSERT_TRUE(story.world.start(spare));
    ASSERT_TRUE(story.ready());
    story.world.pause(slow, seconds{10});
    story.world.run_for(seconds{2});
    const std::uint64_t before = story.written;
    story.world.run_for(seconds{1});
    EXPECT_GT(story.written - before, 100u);
  }
}

TEST(SlowMergesTest, LeaderOfAnotherPartition_IsWaitedFor_ButNotWithAHungDisk) {
  SlowMerges story(1, 3, 2u << 20, 2);
  const NodeId hung = story.follower(1);
  ASSERT_TRUE(story.world.leader(2) == hung || story.ask(story.leader, MoveLeaderRequest{1, hung}));
  for (story.prefix = "{a}"; story.world.node(1).ring(story.prefix).partition != 0;)
    ++story.prefix[1];
  story.world.merges(hung).set_rate(kStuckMerges);
  story.start_writers(story.leader);
  story.world.run_for(seconds{4});
  EXPECT_LT(story.written, 250u);
  EXPECT_EQ(story.world.merges(hung).blocks(), 0u);
  EXPECT_TRUE(story.world.run_until([&] { return story.written > 500; }, seconds{40}));
}

TEST(SlowMergesTest, BurstStopsTheLeaderOfAnotherPartition_ItIsStillWaitedFor_AndThenGivesWay) {
  SlowMerges story(1, 3, 2u << 20, 2);
  const NodeId slow = story.follower(1);
  ASSERT_TRUE(story.ask(story.leader, MoveLeaderRequest{1, slow}) || story.world.leader(2) == slow);
  for (story.prefix = "{a}"; story.world.node(1).ring(story.prefix).partition != 0;)
    ++story.prefix[1];
  story.world.merges(slow).set_rate(kStuckMerges);
  raft::Random random = story.world.random("values");
  for (const std::size_t bytes : {300'000, 480'000}) {  // The second waits for the first's flush.
    std::string value(bytes, 0);
    for (char& c : value) c = static_cast<char>(random.next());
    ASSERT_TRUE(story.put(story.leader, story.prefix + std::to_string(bytes), value));
    story.world.run_for(milliseconds{200});
  }
  story.start_writers(story.leader);
  story.world.run_for(seconds{8});
  EXPECT_EQ(story.world.merges(slow).blocks(), 0u);
  EXPECT_EQ(story.world.leader(2), slow);
  story.world.run_for(seconds{6});
  EXPECT_NE(story.world.leader(2), slow);
  EXPECT_GT(story.written, 100u);
}

TEST(SlowMergesTest, FollowerThatGetsASnapshot_PassesItsReadsOn_AndNeverBlocks) {
  for (const std::uint64_t seed : seeds(2)) {
    SlowMerges story(seed, 3, 8u << 20);
    const NodeId behind = story.follower(1);
    story.world.isolate(behind);
    story.start_writers(story.leader);
    story.world.run_for(seconds{12});
    story.stopped = true;
    story.world.merges(behind).set_rate(kSlowMerges * 2);
    story.world.rejoin(behind);
    const auto installed = [&] { return story.metric(behind, "cairn_snapshots_installed_total"); };
    story.world.run_for(seconds{2});
    story.expect_service(behind, seconds{5});
    EXPECT_EQ(installed(), 0);
    EXPECT_TRUE(story.world.run_until([&] { return installed() == 1; }, seconds{90}));
    EXPECT_EQ(story.world.merges(behind).blocks(), 0u);

    story.world.run_for(seconds{2});
    story.world.isolate(behind);
    const ReadOptions recent{.consistency = Consistency::kBounded, .max_age = seconds{60}};
    EXPECT_EQ(story.get(behind, "other", recent), "1") << "it reads here again";
  }
}

/// The first is what etcd's clients send, and the others are what the server does for Lock.
TEST(SlowMergesTest, LocksOfEtcd_GoOn_ButNoBulkLoadPassesAsLocks) {
  for (const std::uint64_t seed : seeds(2)) {
    SlowMerges story(seed, 3, 8u << 20);
    story.world.merges(story.leader).set_rate(kStuckMerges);
    const NodeId at = story.follower(seed % 2);
    story.start_writers(story.leader);
    ASSERT_TRUE(story.world.run_until([&] { return !story.refused.empty(); }, seconds{60}));
    const auto lease =
        story.ask(at, LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = seconds{60}});
    const RangeOp put{.kind = RangeOp::Kind::kPut, .keys = {"lock/1"}, .lease = lease.value().id};
    Txn claim{.then = {TxnOp::put("lock/2", "")}, .otherwise = {TxnOp::get("lock/2")}};
    claim.then[0].lease = lease->id;
    const Caller guest{.kind = Caller::Kind::kGuest};
    const auto ask = [&](const auto& txn) {
      return story.finish(story.world.request(at, txn, guest)).has_value();
    };
    const Time begun = story.world.now();
    EXPECT_TRUE(ask(RangeTxn{.then = {put, {.keys = {"lock/", "lock0"}}}}));
    EXPECT_TRUE(ask(RangeTxn{.then = {{RangeOp::Kind::kRemove, {"lock/1"}}}}));
    EXPECT_TRUE(ask(claim));
    EXPECT_TRUE(ask(Txn{.then = {TxnOp::remove("lock/2")}}));
    EXPECT_LT(story.world.now() - begun, milliseconds{500});

    const auto of_program = story.world.remove(story.leader, "other");
    std::vector<CallPtr<RemoveResult>> deletes;
    for (int i = 0; i < 1000; ++i)
      deletes.push_back(story.world.remove(story.leader, std::to_string(i), {}, guest));
    story.world.run_for(seconds{1});
    EXPECT_FALSE(of_program->done());
    EXPECT_LT(std::ranges::count_if(deletes, [](const auto& call) { return call->done(); }), 200);
  }
}

TEST(SlowMergesTest, FullQueue_RefusesAtOnce_ButNotACallThatBlocksAThread) {
  SlowMerges story(1, 1);
  story.world.merges(1).set_rate(kStuckMerges);
  CallPtr<PutResult> last;
  for (int i = 0; i < 200; ++i) {
    last = story.world.put(1, std::to_string(i), std::string(100'000, 'v'));
    story.world.run_for(milliseconds{5});
  }
  ASSERT_TRUE(last->done() && !last->ok());
  EXPECT_EQ(last->answer->error().reason, ErrorReason::kMergeBacklog);

  const Caller plain{.terms = {.blocks_thread = true}};
  const auto waiting = story.world.put(1, "plain", "v", {}, plain);
  story.world.run_for(seconds{1});
  EXPECT_FALSE(waiting->done());
  story.world.merges(1).set_rate(kFastMerges);
  EXPECT_TRUE(story.finish(waiting));
}

TEST(SlowMergesTest, NodeThatStops_RefusesTheWritesThatWait) {
  SlowMerges story(1, 1);
  story.world.merges(1).set_rate(kStuckMerges);
  std::vector<CallPtr<PutResult>> calls;
  for (int i = 0; i < 200; ++i) {
    calls.push_back(story.world.put(1, std::to_string(i), std::string(8192, 'v')));
    story.world.run_for(milliseconds{2});
  }
  ASSERT_GT(story.metric(1, "cairn_merge_writes_waiting"), 0);
  EXPECT_TRUE(story.world.stop(1));
  ASSERT_TRUE(calls.back()->done() && !calls.back()->ok());
  EXPECT_EQ(calls.back()->answer->error().code, Errc::kShuttingDown);
  EXPECT_EQ(calls.back()->answer->error().committed, Committed::kNo);
}

}  // namespace
}  // namespace cairn::kv::sim
