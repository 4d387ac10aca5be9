// Committed entries on their way to the engine, which has one writer at a time: the apply executor,
// or home itself for a few entries while that one has nothing to do.
#include "kv/node/replica/member/apply_stage.h"

#include <gtest/gtest.h>

#include <future>
#include <optional>
#include <set>

#include "tests/kv/replica/world.h"
#include "wal/manual_executor.h"
#include "wal/thread_executor.h"

namespace cairn::kv {
namespace {

using std::chrono::microseconds;
using test::kGroup;

/// Each look at it takes `step`, and so does a batch between two looks.
class SteppingClock final : public net::Clock {
 public:
  microseconds monotonic() const override { return now_ += step; }
  std::uint64_t wall_ms() const override { return 0; }
  void call_after(microseconds, wal::Task) override {}
  microseconds step{1};

 private:
  mutable microseconds now_{0};
};

std::vector<raft::Entry> noops(raft::Index& last, std::size_t entries) {
  std::vector<raft::Entry> out;
  while (out.size() < entries)
    out.push_back({++last, 1, raft::EntryKind::kNoop, std::make_shared<const std::string>()});
  return out;
}

class ApplyStageTest : public ::testing::Test {
 protected:
  ApplyStageTest() { begin(std::nullopt); }
  void begin(std::optional<ApplyStage::OnHome> on_home) {
    ApplyStage::Events events;
    events.applied = [this](std::vector<ApplyResult> results) { answers += results.size(); };
    events.failed = [this](boost::system::error_code error) { failures.insert(error.value()); };
    stage = std::make_shared<ApplyStage>(engine.engine, home, apply, on_home, std::move(events));
  }
  void commit(std::size_t entries) { stage->add(kGroup, noops(last, entries)); }
  void commit_now(std::size_t entries) {
    commit(entries);
    stage->kick(true);
  }
  void commit(const Command& command) {
    stage->add(kGroup, {{++last, 1, raft::EntryKind::kCommand,
                         make_entry(Stamp{last * 10, 0, 0}, encode_command(command))}});
    stage->kick(true);
  }
  void commit_puts(int entries, std::size_t value_bytes) {
    Command put;
    put.operations.push_back({Operation::Kind::kPut, "key", std::string(value_bytes, 'v')});
    for (; entries > 0; --entries) {
      stage->add(kGroup, {{++last, 1, raft::EntryKind::kCommand,
                           make_entry(Stamp{last * 10, 0, 0}, encode_command(put))}});
    }
  }
  raft::Index applied() const { return engine.state().applied; }

  test::SmallEngine engine{{1}};
  wal::ManualExecutor home, apply;
  SteppingClock clock;
  std::shared_ptr<ApplyStage> stage;
  raft::Index last = engine.state().applied;
  std::size_t answers = 0;
  std::set<int> failures;
};

TEST_F(ApplyStageTest, ManyAtOnce_FirstAreAnswered_WhileTheRestIsApplied) {
  commit_now(1000);
  ASSERT_TRUE(apply.run_one());
  home.run_all();
  EXPECT_GT(answers, 0u);
  EXPECT_LT(answers, 1000u);
  run_until_idle(home, apply);
  EXPECT_EQ(answers, 1000u);
}

TEST_F(ApplyStageTest, CommandOfANewerVersion_NothingBehindItIsApplied) {
  std::string newer = *make_entry(Stamp{10, 0, 0}, encode_command(Command()));
  newer[0] = 2;
  stage->add(kGroup, {{++last, 1, raft::EntryKind::kCommand,
                       std::make_shared<const std::string>(std::move(newer))}});
  commit_now(1000);
  run_until_idle(home, apply);
  EXPECT_EQ(failures, std::set<int>{static_cast<int>(EngineError::kUnknownCommand)});
  EXPECT_EQ(answers, 0u);
}

TEST_F(ApplyStageTest, NobodyWaits_FewGather) {
  commit(10);
  stage->kick(false);
  EXPECT_EQ(apply.pending(), 0u);
  EXPECT_TRUE(stage->gathers());
  stage->kick(true);
  run_until_idle(home, apply);
  EXPECT_EQ(answers, 10u);
}

TEST_F(ApplyStageTest, RoundOfLargerWrites_OneHalfIsAnswered_WhileTheOtherIsApplied) {
  commit_puts(64, 600);
  stage->kick(true);
  ASSERT_TRUE(apply.run_one());
  home.run_all();
  EXPECT_EQ(answers, 32u);
  run_until_idle(home, apply);
  EXPECT_EQ(answers, 64u);
}

TEST_F(ApplyStageTest, NobodyWaits_TheRoundOfManyClientsDoesNotGather) {
  commit_puts(64, 256);
  stage->kick(false);
  run_until_idle(home, apply);
  EXPECT_EQ(answers, 64u);
}

// --- a node alone

class ApplyStageAlone : public ApplyStageTest {
 protected:
  ApplyStageAlone() {
    begin(ApplyStage::OnHome{clock, [] { return true; }});
  }
};

TEST_F(ApplyStageAlone, FewEntries_NobodyElseWrites_AreAppliedOnHomeAndToldInATaskOfTheirOwn) {
  commit_now(3);
  EXPECT_EQ(applied(), 3u);
  EXPECT_EQ(apply.pending(), 0u);
  EXPECT_EQ(answers, 0u);
  home.run_all();
  EXPECT_EQ(answers, 3u);
}

TEST_F(ApplyStageAlone, FewEntries_OtherWorkIsPosted_WaitBehindIt) {
  std::optional<raft::Index> seen;
  stage->post([&] { seen = applied(); });
  commit_now(1);
  EXPECT_EQ(applied(), 0u);
  run_until_idle(home, apply);
  EXPECT_EQ(seen, 0u);
  EXPECT_EQ(answers, 1u);
  commit_now(1);
  EXPECT_EQ(applied(), 2u);  // home's turn again
}

TEST_F(ApplyStageAlone, ManyEntries_AreAppliedElsewhere) {
  commit_now(100);
  EXPECT_EQ(applied(), 0u);
  run_until_idle(home, apply);
  EXPECT_EQ(answers, 100u);
}

TEST_F(ApplyStageAlone, RemovalOfAPrefix_IsAppliedElsewhere) {
  Command removal;
  removal.kind = CommandKind::kRemovePrefix;
  removal.limit = 1;
  commit(removal);
  EXPECT_EQ(applied(), 0u);
  run_until_idle(home, apply);
  EXPECT_EQ(answers, 1u);
}

TEST_F(ApplyStageAlone, MuchIsNotFlushed_IsAppliedElsewhere) {
  begin(ApplyStage::OnHome{clock, [] { return false; }});
  commit_now(1);
  EXPECT_EQ(apply.pending(), 1u);
}

TEST_F(ApplyStageAlone, SlowEngine_KeepsHomeForAWhileNotForGood) {
  clock.step = microseconds{10'000};
  for (; apply.pending() == 0 && last < 100; home.run_all()) commit_now(1);
  EXPECT_LT(last, 10u);
  int elsewhere = 0;
  for (; apply.pending() > 0 && elsewhere < 10'000; ++elsewhere) {
    run_until_idle(home, apply);
    commit_now(1);
  }
  EXPECT_GT(elsewhere, 10);
  EXPECT_EQ(applied(), last);
}

// --- a member

class ApplyStageMember : public ApplyStageTest {
 protected:
  ApplyStageMember() {
    begin(ApplyStage::OnHome{clock, [] { return true; }, true});
  }

  /// Commits the command, and says whether home has applied it.
  bool is_applied_on_home(const Command& command) {
    commit(command);
    const bool on_home = applied() == last;
    run_until_idle(home, apply);
    EXPECT_EQ(applied(), last);
    return on_home;
  }
  static Command put_of(const std::string& key) {
    Command put;
    put.operations.push_back({Operation::Kind::kPut, key, "value"});
    return put;
  }
};

TEST_F(ApplyStageMember, LonePutOfAKnownKey_IsAppliedOnHome) {
  (void)is_applied_on_home(put_of("key"));
  EXPECT_TRUE(is_applied_on_home(put_of("key")));
}

TEST_F(ApplyStageMember, WritesThatMayReadATable_AreAppliedElsewhere) {
  (void)is_applied_on_home(put_of("key"));
  Command previous = put_of("key"), retried = put_of("key"), forwarded = put_of("key");
  previous.return_previous = true;
  retried.idempotency_key = "once";
  forwarded.session = {.client = 7, .sequence = 1};
  EXPECT_TRUE(is_applied_on_home(forwarded)) << "it repeats no write, so it reads no answer";
  for (const Command& command : {previous, retried}) EXPECT_FALSE(is_applied_on_home(command));
  commit_puts(2, 1);
  stage->kick(true);
  EXPECT_EQ(apply.pending(), 1u);
}

/// For ThreadSanitizer: the engine changes hands again and again.
TEST(ApplyStageOnThreads, HomeAndTheApplyThread_WriteInTurn) {
  constexpr raft::Index kLast = 3'000;
  test::SmallEngine engine({1});
  SteppingClock clock;
  std::promise<void> done;
  raft::Index next = 0;
  std::shared_ptr<ApplyStage> stage;
  wal::ThreadExecutor home("home"), apply("apply");
  const auto commit = [&] {
    stage->add(kGroup, noops(next, next % 5 == 0 ? 20 : 1));  // 20: the apply thread's
    if (next % 7 == 0) stage->post([&] { EXPECT_TRUE(engine.engine->maintain()); });
    stage->kick(true);
  };
  ApplyStage::Events events;
  events.applied = [&](const std::vector<ApplyResult>&) {
    next < kLast ? commit() : done.set_value();
  };
  events.failed = [](boost::system::error_code) { FAIL(); };
  stage = std::make_shared<ApplyStage>(engine.engine, home, apply,
                                       ApplyStage::OnHome{clock, [] { return true; }},
                                       std::move(events));
  home.post(commit);
  done.get_future().wait();
  home.stop();
  apply.stop();
  EXPECT_GE(engine.state().applied, kLast);
}

}  // namespace
}  // namespace cairn::kv
