// Callbacks, ticks, passes of compaction, and their lifetimes.
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/node/hosting/maintenance/compaction.h"
#include "kv/node/hosting/runtime/ticker.h"
#include "tests/kv/node/bench.h"

namespace cairn::kv {
namespace {

using NodeRuntimeTest = test::Bench;

TEST_F(NodeRuntimeTest, AFailedNodeGetsOnlyItsTimers) {
  std::string ran;
  runtime.run(
      Worker::kRead, [&] { ran += "work "; }, [&] { ran += "done "; });
  runtime.after(Micros{5}, [&] { ran += "after "; });
  runtime.set_timer(Micros{5}, [&] { ran += "timer "; });
  life.fail("bug");
  pass();
  EXPECT_EQ(ran, "work timer ");
}

TEST_F(NodeRuntimeTest, NothingReachesADestroyedNode) {
  int sum = 0;
  const auto add = runtime.back_home([&](int number) { sum += number; });
  add(1);
  EXPECT_EQ(sum, 0);
  pass();
  add(10);
  owner.reset();
  pass();
  EXPECT_EQ(sum, 1);
}

TEST_F(NodeRuntimeTest, AWorkerKeepsNoCopyOfTheCallback) {
  struct : wal::Executor {
    void post(wal::Task posted) override { task = std::move(posted); }
    wal::Task task;
  } worker;
  machine.seams.read = &worker;
  NodeRuntime with_worker(machine.seams, machine.options, life);
  with_worker.bind(owner);
  const auto calls = std::make_shared<int>();
  with_worker.run(
      Worker::kRead, [] {}, [calls] { ++*calls; });
  worker.task();
  pass();
  EXPECT_EQ(*calls, 1);
  EXPECT_EQ(calls.use_count(), 1);
}

TEST_F(NodeRuntimeTest, CompactionUsesTheScrubExecutorOnlyIfItHasNoOther) {
  net::test::ManualLoop scrub, compact;
  const auto chosen = [&] {
    return &NodeRuntime(machine.seams, machine.options, life).executor(Worker::kManualCompaction);
  };
  machine.seams.scrub = &scrub;
  EXPECT_EQ(chosen(), &scrub);
  machine.seams.compact = &compact;
  EXPECT_EQ(chosen(), &compact);
}

class CompactionTest : public ::testing::Test {
 protected:
  void end_step(std::uint64_t before, std::uint64_t after, std::optional<std::string> next = {}) {
    CompactionStep step;
    step.bytes_before = before;
    step.bytes_after = after;
    step.next = std::move(next);
    std::exchange(step_done, {})(step);
  }

  std::optional<Error> refusal;
  bool flush_works = true;
  std::vector<std::string> steps;
  Callback<CompactionStep> step_done;
  test::Told<CompactResult> early, late;
  WaitRegistry waits;
  Compaction compaction{waits,
                        {[this] { return refusal; },
                         [this](const std::function<void(bool)>& done) { done(flush_works); },
                         [this](const std::string& from, Callback<CompactionStep> done) {
                           steps.push_back(from);
                           step_done = std::move(done);
                         }}};
};

TEST_F(CompactionTest, CallersWhoArriveDuringAPassShareTheNext) {
  for (auto* caller : {&early, &late, &late}) compaction.request(caller->callback());
  end_step(90, 60, "m");
  end_step(60, 30);
  ASSERT_TRUE(early.result);
  EXPECT_EQ(early.result->bytes_before, 90u);
  EXPECT_EQ(early.result->bytes_after, 30u);
  EXPECT_EQ(late.times, 0);
  end_step(30, 30);
  EXPECT_EQ(late.times, 2);
  EXPECT_EQ(steps, (std::vector<std::string>{"", "m", ""}));
}

TEST_F(CompactionTest, AFailedFlushEndsThePass) {
  flush_works = false;
  compaction.request(early.callback());
  EXPECT_EQ(early.code(), Errc::kIo);
  EXPECT_TRUE(steps.empty());
}

TEST_F(CompactionTest, AStopAnswersEveryCallerOnceAndTakesNoFurtherStep) {
  for (auto* caller : {&early, &late}) compaction.request(caller->callback());
  waits.end_all(refusal.emplace(Errc::kShuttingDown, "stopping"));
  EXPECT_EQ(early.code(), Errc::kShuttingDown);
  EXPECT_EQ(late.code(), Errc::kShuttingDown);
  end_step(90, 60, "m");
  EXPECT_EQ(early.times + late.times, 2);
  EXPECT_EQ(steps.size(), 1u);
}

TEST_F(CompactionTest, AStallEndsItsCallers_ButTimeDoesNot) {
  compaction.request(early.callback());
  waits.tick(std::chrono::years{1});
  EXPECT_EQ(early.times, 0);
  waits.set_stall(Error(Errc::kTimeout));
  EXPECT_EQ(early.code(), Errc::kTimeout);
  waits.set_stall(std::nullopt);
  compaction.request(late.callback());
  end_step(90, 60, "m");
  EXPECT_EQ(steps, (std::vector<std::string>{"", ""}));
  end_step(60, 30);
  EXPECT_TRUE(late.result);
  EXPECT_EQ(early.times, 1);
}

class TickerTest : public test::Bench, private Ticker::Sleeper {
 protected:
  TickerTest() { ticker.attach(*this); }

  Ticker ticker{runtime};
  std::vector<std::uint64_t> woken_at;

 private:
  void tick() override { woken_at.push_back(ticker.ticks()); }
  std::uint64_t idle_ticks() override { return 99; }
};

TEST_F(TickerTest, ARequestCutsTheSleepShort) {
  ticker.wake_after(99);
  pass(300);
  EXPECT_EQ(ticker.ticks(), 30u);
  EXPECT_EQ(ticker.deadline_of({}), runtime.now() + machine.options.timeout);
  pass(2000);
  EXPECT_EQ(woken_at, std::vector<std::uint64_t>{32});
}

}  // namespace
}  // namespace cairn::kv
