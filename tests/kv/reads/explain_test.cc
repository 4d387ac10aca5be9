// Where the time of a request went. The time is virtual, so the stories can say where it must be.
#include <string>
#include <vector>

#include "kv/command/codec/builders.h"
#include "kv/node/hosting/runtime/timings.h"
#include "tests/kv/reads/read_story.h"

namespace cairn::kv::sim {
namespace {

/// Returns the names in order, with a row of equal ones as one.
std::string names_of(const TimingPtr& timing) {
  if (!timing) return "(none)";
  std::string names, last;
  for (const Phase& phase : timing->phases)
    if (std::exchange(last, phase.name) != phase.name) names += (names.empty() ? "" : " ") + last;
  return names;
}

Phase phase_of(const Timing& timing, const std::string& name) {
  for (const Phase& phase : timing.phases)
    if (phase.name == name) return phase;
  ADD_FAILURE() << "there is no phase " << name;
  return {};
}

Time sum_of(const Timing& timing) {
  Time sum{0};
  for (const Phase& phase : timing.phases)
    if (phase.name != "log" && phase.name != "ack") sum += phase.duration;
  return sum;
}

constexpr const char* kWritePhases = "queue propose log ack commit apply";

TEST(Explain, AWriteShowsTheLeadersPhasesAtEveryNode) {
  ReadStory story(1, 5);
  ASSERT_TRUE(story.begin());
  const NodeId leader = story.leader_up();
  for (const NodeId id : {leader, story.follower(), story.outsider()}) {
    const std::string phases = (id == leader ? "" : "queue forward ") + std::string(kWritePhases);
    const WriteOptions explain{.explain = true};
    const TimingPtr put = story.finish(story.world.put(id, "k", "v", explain)).value().timing;
    ASSERT_EQ(names_of(put), phases);
    EXPECT_EQ(sum_of(*put), put->total);
    EXPECT_NE(phase_of(*put, "ack").detail, "node " + std::to_string(leader));
    EXPECT_EQ(phase_of(*put, "log").detail, id == leader ? "" : "node " + std::to_string(leader));

    const auto mismatch = story.world.put(id, "k", "v", {.if_absent = true, .explain = true});
    EXPECT_EQ(names_of(story.finish(mismatch).error().timing), phases);
    EXPECT_EQ(names_of(story.finish(story.world.remove(id, "k", explain))->timing), phases);
    const auto prefix = story.world.remove_prefix(id, "k", {.explain = true});
    EXPECT_EQ(names_of(story.finish(prefix)->timing), phases);
    EXPECT_EQ(story.finish(story.world.put(id, "k", "v"))->timing, nullptr);
  }
}

TEST(Explain, TheNativeDoorsCommandIsExplainedToo) {
  ReadStory story(2, 1);
  ASSERT_TRUE(story.up());
  TimingPtr timing;
  const auto call = story.world.call<Answer>(1, [&timing](Node& node, Callback<Answer> done) {
    WriteOptions plain;
    node.explained_command(put_command("k", "v", plain), 0, {},
                           [&timing, done](Result<Answer> answer, TimingPtr told) {
                             timing = std::move(told);
                             done(std::move(answer));
                           });
  });
  ASSERT_TRUE(story.finish(call));
  EXPECT_EQ(names_of(timing), "queue propose log commit apply");
}

TEST(Explain, AReadShowsItsWaitAndItsPath) {
  ReadStory story(3, 5);
  ASSERT_TRUE(story.begin());
  for (const NodeId id : {story.leader_up(), story.follower(), story.outsider()}) {
    const std::string way = story.holds(id) ? "" : "queue forward ";
    ReadOptions options{.explain = true};
    const TimingPtr get = story.finish(story.world.get(id, "k", options)).value().timing;
    const TimingPtr list = story.finish(story.world.scan(id, {.read = options})).value().timing;
    for (const TimingPtr& timing : {get, list}) {
      ASSERT_EQ(names_of(timing), way + "queue confirm apply read");
      EXPECT_EQ(sum_of(*timing), timing->total);
      EXPECT_TRUE(phase_of(*timing, "read").detail.starts_with("read-index"));
    }
    options.consistency = Consistency::kEventual;
    EXPECT_EQ(names_of(story.finish(story.world.get(id, "k", options))->timing),
              way + "queue read");
  }
}

TEST(Explain, AWriteWithoutAQuorumShowsWhereItStuck) {
  ReadStory story(4);
  ASSERT_TRUE(story.begin());
  const NodeId leader = story.leader_up();
  story.world.isolate(leader);
  const auto put =
      story.world.put(leader, "k", "v", {.timeout = milliseconds{200}, .explain = true});
  const TimingPtr timing = story.finish(put).error().timing;
  ASSERT_EQ(names_of(timing), "queue propose log commit");
  EXPECT_EQ(phase_of(*timing, "log").detail, "");
  EXPECT_EQ(phase_of(*timing, "commit").detail, "unfinished");

  const auto refused = story.world.get(leader, "", {.explain = true});
  EXPECT_EQ(names_of(story.finish(refused).error().timing), "wait");
}

TEST(Explain, AForwardedWriteWithoutAnAnswerNamesTheNodeThatOwesIt) {
  ReadStory story(7);
  ASSERT_TRUE(story.begin());
  const NodeId leader = story.leader_up(), at = story.follower();
  story.write(at, "k", "v");
  story.world.pause(leader, seconds{1});
  const auto put = story.world.put(at, "k", "v", {.timeout = milliseconds{100}, .explain = true});
  const TimingPtr timing = story.finish(put).error().timing;
  ASSERT_EQ(names_of(timing), "queue forward");
  EXPECT_EQ(timing->phases.back().detail, "node " + std::to_string(leader) + ", unfinished");
}

TEST(Explain, EveryKindOfRequestIsExplained) {
  ReadStory story(8, 5);
  ASSERT_TRUE(story.begin());
  for (const NodeId id : {story.leader_up(), story.outsider()}) {
    const std::string way = story.holds(id) ? "" : "queue forward ";
    const auto names = [&](auto request) {
      request.explain = true;
      return names_of(story.ask(id, request).value().timing);
    };
    EXPECT_EQ(names(Txn{.then = {TxnOp::put("k", "v")}}), way + kWritePhases);
    EXPECT_EQ(names(LeaseRequest{.action = LeaseRequest::Action::kGrant, .ttl = seconds{9}}),
              way + kWritePhases);
    EXPECT_EQ(names(LockRequest{LockRequest::Action::kAcquire, std::to_string(id)}),
              way + kWritePhases);
    EXPECT_TRUE(names(Txn{.then = {TxnOp::get("k")}}).starts_with(way + "queue confirm apply"));
    EXPECT_NE(names(HistoryRequest{}), "(none)");
    EXPECT_NE(names(UsageRequest{}), "(none)");
    EXPECT_NE(names(EventsRequest{}), "(none)");
  }
}

TEST(SlowRequests, WaitingForALockOrAnEventIsNotSlow) {
  ReadStory story(9, 5);
  ASSERT_TRUE(story.begin());
  LockRequest acquire{.action = LockRequest::Action::kAcquire, .name = "job", .ttl = seconds{60}};
  ASSERT_TRUE(story.ask(1, acquire).value().granted);
  acquire.wait = seconds{2};
  acquire.explain = true;
  for (const NodeId id : {story.leader_up(), story.outsider()}) {
    const std::size_t before = story.world.node(id).slow_requests().size();
    const TimingPtr lock = story.ask(id, acquire).value().timing;
    const TimingPtr events =
        story.ask(id, EventsRequest{.wait = seconds{2}, .explain = true}).value().timing;
    for (const TimingPtr& timing : {lock, events}) {
      EXPECT_GE(timing->total, seconds{2});
      EXPECT_EQ(timing->phases.front().name, "wait");
    }
    EXPECT_EQ(story.world.node(id).slow_requests().size(), before);
  }
}

TEST(SlowRequests, AHangingDiskShowsInTheLogsPhase_AndTheRingIsBounded) {
  ReadStory story(5, 1, [](Options& options) { options.partitions = 4; });
  ASSERT_TRUE(story.up() && story.at_level());
  Node& node = story.world.node(1);
  story.write(1, "secret", "v");
  EXPECT_TRUE(node.slow_requests().empty());

  story.world.hang_disk(1, milliseconds{250});
  ASSERT_FALSE(story.finish(story.world.put(1, "secret", "v", {.if_absent = true})));
  ASSERT_EQ(node.slow_requests().size(), 1u);
  const SlowRequest slow = node.slow_requests().front();
  EXPECT_EQ(slow.kind, "write");
  EXPECT_EQ(slow.outcome, "revision_mismatch");
  EXPECT_EQ(slow.partition, node.ring("secret").partition);
  EXPECT_GT(phase_of(slow.timing, "log").duration, milliseconds{200});

  story.world.hang_disk(1, milliseconds{250});
  for (std::size_t i = 0; i < Timings::kSlowKept; ++i) (void)story.world.put(1, "k", "v");
  story.world.run_for(seconds{2});
  EXPECT_EQ(node.slow_requests().size(), Timings::kSlowKept);
  EXPECT_EQ(node.slow_requests().front().outcome, "ok") << "the oldest one has gone";
  EXPECT_EQ(story.metric(1, "cairn_slow_requests_total"), Timings::kSlowKept + 1);
}

TEST(Explain, ChangesNothingThatANodeDoes) {
  const auto trace = [](bool explain, milliseconds slow) {
    ReadStory story(6, 3, [slow](Options& options) { options.slow_request = slow; });
    EXPECT_TRUE(story.up());
    for (const NodeId id : story.world.running()) {
      for (const NodeId any : story.world.running()) story.world.hang_disk(any, milliseconds{5});
      EXPECT_TRUE(story.finish(story.world.put(id, "k", "v", {.explain = explain})));
      EXPECT_EQ(story.get(id, "k", {.explain = explain}), "v");
      EXPECT_EQ(story.world.node(id).slow_requests().empty(), slow.count() == 0);
    }
    return story.world.trace_hash();
  };
  EXPECT_EQ(trace(false, milliseconds{0}), trace(true, milliseconds{1}));
}

}  // namespace
}  // namespace cairn::kv::sim
