// What the engine does with transactions and with the requirements of a batch.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "kv/command/codec/limits.h"
#include "kv/engine/txn/txn_read.h"
#include "tests/kv/engine/fixture.h"
#include "tests/kv/txn/random_txn.h"

namespace cairn::kv::test {
namespace {

class TxnApply : public EngineTest {
 protected:
  TxnApply() { run(raise_level()); }

  Result<TxnResult> txn(Txn asked) { return txn_result_of(run(command_of(std::move(asked)))); }
  Result<TxnResult> keyed(Txn asked) {
    return txn_result_of(run(with_key(command_of(std::move(asked)), "request")));
  }
  Answer write(const WriteBatch& batch) {
    WriteOptions options;
    return run(batch_command(batch, options));
  }
  void fill(const std::string& prefix, int count, const std::string& value) {
    WriteBatch batch;
    for (int i = 0; i < count; ++i) batch.put(prefix + std::to_string(i), value);
    ASSERT_FALSE(write(batch).error);
  }
};

TEST_F(TxnApply, Reads_SeeTheWritesBeforeThemAndNotThoseAfter) {
  fill("p/", 3, "old");
  const auto result =
      txn({.then = {TxnOp::get("p/1"), TxnOp::put("p/1", "new"), TxnOp::remove("p/0"),
                    TxnOp::list("p/", 2), TxnOp::put("p/3", "late")}});
  ASSERT_TRUE(result);
  EXPECT_EQ(result->results[0].item->value, "old");
  const TxnOpResult& listed = result->results[3];
  ASSERT_EQ(listed.items.size(), 2u);
  EXPECT_EQ(describe(listed.items[0]), describe(*get("p/1")));
  EXPECT_EQ(listed.items[0].mod_revision, result->revision);
  EXPECT_EQ(listed.items[1].key, "p/2");
  EXPECT_FALSE(listed.more);
}

TEST_F(TxnApply, AddThatFails_LeavesTheWritesBeforeItUndone) {
  for (const char* text : {"", "five", "5 ", " 5", "+5", "5.0", "-", "9223372036854775808"}) {
    run(put("n", text));
    EXPECT_EQ(describe(txn({.then = {TxnOp::put("a", "1"), TxnOp::add("n", 1)}})),
              "not_a_number at then[1]")
        << text;
  }
  run(put("n", "-9223372036854775808"));
  EXPECT_EQ(describe(txn({.conditions = {Compare::exists("a")},
                          .otherwise = {TxnOp::put("a", "1"), TxnOp::add("n", -1)}})),
            "out_of_range at else[1]");
  EXPECT_EQ(keys(), std::vector<std::string>{"n"});
  EXPECT_EQ(txn({.then = {TxnOp::add("n", INT64_MAX)}})->results[0].number, -1);
}

TEST_F(TxnApply, PutWithAnUnknownLease_LeavesTheWritesBeforeItUndone) {
  TxnOp leased = TxnOp::put("b", "2");
  leased.lease = 12345;
  const auto result = txn({.then = {TxnOp::put("a", "1"), leased}});
  ASSERT_FALSE(result);
  EXPECT_TRUE(result.error().detail.starts_with("then[1]: "));
  EXPECT_TRUE(keys().empty());
}

TEST_F(TxnApply, TenThousandVisits_AreAllowedAndOneMoreIsRefusedWhole) {
  fill("p/", kTxnVisitsMax + 1, "v");
  const Compare unchanged{.key = "p/",
                          .field = Compare::Field::kVersion,
                          .number = 1,
                          .scope = Compare::Scope::kPrefix};
  const Compare empty{.key = "p/", .scope = Compare::Scope::kPrefix};
  EXPECT_EQ(describe(txn({.conditions = {unchanged}})), "too_large at if[0]");
  EXPECT_EQ(describe(txn({.conditions = {empty}})), "else");  // the first key decides
  EXPECT_TRUE(txn({.then = {TxnOp::list("p/", kTxnVisitsMax)}})->results[0].more);
  const Txn purge{.then = {TxnOp::put("a", "1"), TxnOp::remove_prefix("p/")}};
  EXPECT_EQ(describe(txn(purge)), "too_large at then[1]");
  EXPECT_EQ(keys().size(), kTxnVisitsMax + 1);
  EXPECT_EQ(value("a"), "<none>");
  run(remove("p/0"));
  EXPECT_EQ(txn(purge)->results[1].deleted, kTxnVisitsMax);
}

TEST_F(TxnApply, RangeThatIsReadAgain_ShowsAllItsItems) {
  const Compare any{
      .key = "p/", .relation = Compare::Relation::kGreater, .scope = Compare::Scope::kPrefix};
  for (const int count : {3, 500}) {
    fill("p/", count, "v");
    // The first walk ends at the first key, and the others reach the end.
    const auto result = txn({.conditions = {any},
                             .then = {TxnOp::list("p/", 1000), TxnOp::list("p/", 1000),
                                      TxnOp::list("p/", 1000), TxnOp::list("q/", 1000)}});
    ASSERT_TRUE(result && result->succeeded);
    for (std::size_t i = 0; i < 3; ++i) {
      ASSERT_EQ(std::ssize(result->results[i].items), count);
      EXPECT_EQ(describe(result->results[i].items.front()), describe(*get("p/0")));
    }
    EXPECT_TRUE(result->results[3].items.empty());
  }
}

TEST_F(TxnApply, TooManyBytesReadOrAnswered_AreRefusedWithAndWithoutAnEntry) {
  fill("big/", 10, std::string(1u << 20, 'x'));
  const std::vector<std::pair<Txn, std::string>> cases = {
      {{.then = {TxnOp::list("big/")}}, "too_large at then[0]"},
      {{.then = std::vector(10, TxnOp::get("big/0"))}, "too_large at then[8]"},
      {{.conditions = std::vector(70, Compare{.key = "big/0",
                                              .field = Compare::Field::kValue,
                                              .relation = Compare::Relation::kNotEqual})},
       "too_large at if[63]"}};
  for (const auto& [asked, refusal] : cases) {
    EXPECT_EQ(describe(txn(asked)), refusal);
    EXPECT_EQ(describe(read_txn_at(*engine_->view(), kGroup, command_of(asked).txn)), refusal);
  }
}

TEST_F(TxnApply, ReadWhileTheDiskFailsOnce_FailsOrNamesTheRightRevision) {
  run(put("k", "v"));
  ASSERT_TRUE(flush());
  EngineOptions uncached = small_options();
  uncached.block_cache_bytes = 0;
  int failed = 0;
  for (std::uint64_t nth = 1; nth <= 3; ++nth) {
    close();
    disk_.clear_faults();
    open(uncached);
    disk_.fail(wal::MemoryFileSystem::Call::kRead, nth, EIO);
    const auto read =
        read_txn_at(*engine_->view(), kGroup, command_of({.then = {TxnOp::get("k")}}).txn);
    failed += read ? 0 : 1;
    EXPECT_TRUE(!read || read->revision == last_revision()) << "read " << nth;
  }
  EXPECT_GT(failed, 0);
}

TEST_F(TxnApply, ConditionsOnRevisionsOfKeysJustWritten_NeedNoBatchOfTheirOwn) {
  std::vector<Command> transfers;
  for (Revision seen = 0; transfers.size() < 20; seen = last_revision() + transfers.size()) {
    transfers.push_back(command_of(
        {.conditions = {Compare::revision_is("a", seen), Compare::revision_is("b", seen)},
         .then = {TxnOp::put("a", "1"), TxnOp::put("b", "2")}}));
  }
  const std::uint64_t batches = engine_->metrics().batches;
  for (const Answer& answer : run_batch(transfers)) EXPECT_TRUE(txn_succeeded(answer));
  EXPECT_EQ(engine_->metrics().batches, batches + 1);
}

TEST_F(TxnApply, BranchThatReads_NeedsABatchOfItsOwn_OnlyIfItIsTaken) {
  const auto set_if_at = [&](Revision seen, const std::string& value) {
    return command_of({.conditions = {Compare::revision_is("a", seen)},
                       .then = {TxnOp::put("a", value)},
                       .otherwise = {TxnOp::get("a")}});
  };
  const Revision first = run(put("a", "0")).revision;
  const std::uint64_t batches = engine_->metrics().batches;
  const std::vector<Answer> answers =
      run_batch({set_if_at(first, "1"), set_if_at(first + 1, "2"), set_if_at(first + 2, "3"),
                 set_if_at(first, "stale")});
  EXPECT_EQ(engine_->metrics().batches, batches + 2);
  EXPECT_EQ(txn_result_of(answers.back())->results.at(0).item->value, "3");
}

TEST_F(TxnApply, RepeatUnderAnIdempotencyKey_GetsTheFirstAnswerAndAddsOnce) {
  const Txn pay{.then = {TxnOp::add("n", 5), TxnOp::get("n")}};
  const auto first = keyed(pay);
  const auto again = keyed(pay);
  EXPECT_TRUE(again->replayed);
  EXPECT_EQ(again->revision, first->revision);
  EXPECT_EQ(describe(again), describe(first));
  EXPECT_EQ(keyed({.then = {TxnOp::add("n", 6), TxnOp::get("n")}}).error().code,
            Errc::kIdempotencyMismatch);
  EXPECT_EQ(value("n"), "5");
}

TEST_F(TxnApply, Attempts_KeepOnlyTheOneThatSucceeded) {
  const auto attempt = [&](Compare condition, const char* value) {
    return keyed(
        {.conditions = {std::move(condition)}, .then = {TxnOp::put("k", value)}, .attempt = true});
  };
  EXPECT_FALSE(attempt(Compare::exists("k"), "first")->succeeded);
  const auto second = attempt(Compare::absent("k"), "second");
  EXPECT_TRUE(second->succeeded && !second->replayed);
  const auto third = attempt(Compare::exists("k"), "third");
  EXPECT_TRUE(third->succeeded && third->replayed);
  EXPECT_EQ(value("k"), "second");
  EXPECT_EQ(keyed({.then = {TxnOp::put("k", "plain")}}).error().code, Errc::kIdempotencyMismatch);
}

TEST_F(TxnApply, FailedAttemptRepeatedInItsSession_StaysFailed) {
  run(open_session(7));
  const Txn asked{
      .conditions = {Compare::exists("k")}, .then = {TxnOp::add("n", 1)}, .attempt = true};
  const Command sent = with_session(with_key(command_of(asked), "request"), 7, 1);
  EXPECT_FALSE(txn_succeeded(run(sent)));
  run(put("k", "now there"));
  EXPECT_FALSE(txn_succeeded(run(sent)));
  EXPECT_EQ(value("n"), "<none>");
}

TEST_F(TxnApply, BatchRequirements_AskEveryKeyAndNameTheOneThatFails) {
  const Revision n = run(put("n", "4")).revision;
  WriteBatch batch;
  batch.require_absent("req/7").require("n", n).put("a", "1").put("n", "5");
  const Answer done = write(batch);
  EXPECT_FALSE(done.error);
  run(remove("a"));
  const Error refused = refusal_of(write(batch));
  EXPECT_EQ(refused.code, Errc::kRevisionMismatch);
  EXPECT_EQ(refused.revision, done.revision);
  EXPECT_TRUE(refused.detail.starts_with("require[1]: "));
  EXPECT_EQ(value("a"), "<none>");
}

TEST_F(TxnApply, SameIdempotencyKeyWithOtherRequirements_IsAMismatch) {
  Command command = with_key(put("k", "v"), "request");
  command.requirements = {{"a", 0}};
  EXPECT_FALSE(run(command).error);
  command.requirements = {{"b", 0}};
  EXPECT_EQ(run(command).error, Errc::kIdempotencyMismatch);
}

/// The gate refuses these, but a log entry is applied whoever proposed it (hazard Z3).
TEST_F(TxnApply, KeysWrittenTwiceInALogEntry_HarmNothing) {
  run(put("a", "1"));
  ASSERT_TRUE(txn({.then = {TxnOp::remove("a"), TxnOp::remove_prefix(""), TxnOp::put("a", "2"),
                            TxnOp::add("a", 5), TxnOp::list("")}}));
  EXPECT_EQ(keys(), std::vector<std::string>{"a"});
  const auto view = engine_->state_view(kGroup).value();
  StateView::Count recount;
  ASSERT_TRUE(view->count(recount, 1u << 20));
  EXPECT_EQ(recount.buckets, view->buckets());
}

}  // namespace
}  // namespace cairn::kv::test
