// Sagas over a database that the test plays: steps that fail, programs that die between two steps,
// and two programs that run the same saga.
#include "cairn/kv/saga.h"

#include <gtest/gtest.h>

#include <map>
#include <stdexcept>
#include <string>
#include <vector>

#include "cairn/kv/sim/cluster.h"
#include "kv/store/saga/record.h"

namespace cairn::kv {
namespace {

/// One partition's manners, as far as sagas need them.
struct PlayedDatabase {
  std::map<std::string, Item> items{};
  std::map<std::string, std::pair<std::string, PutResult>> answers{};  // by idempotency key
  Revision newest = 0;
  int puts_until_death = -1;  // then everything fails, as for a program that is cut off
  int answers_lost = 0;       // puts that take effect and say that nobody knows

  Result<std::optional<Item>> get(const std::string& key) const {
    const auto at = items.find(key);
    if (at == items.end()) return std::optional<Item>();
    return std::optional<Item>(at->second);
  }
  Result<PutResult> put(const std::string& key, const std::string& value, const WriteOptions& how) {
    if (puts_until_death == 0) return Error(Errc::kFenced, "the program is cut off");
    if (puts_until_death > 0) --puts_until_death;
    if (const auto known = answers.find(how.idempotency_key); known != answers.end()) {
      if (known->second.first != value) return Error(Errc::kIdempotencyMismatch);
      PutResult again = known->second.second;
      again.replayed = true;
      return again;
    }
    const auto at = items.find(key);
    if (how.if_absent && at != items.end()) return Error(Errc::kRevisionMismatch);
    if (how.if_revision != 0 && (at == items.end() || at->second.mod_revision != how.if_revision)) {
      return Error(Errc::kRevisionMismatch);
    }
    Item& item = items[key];
    item.key = key;
    item.value = value;
    item.mod_revision = ++newest;
    PutResult result;
    result.revision = newest;
    answers[how.idempotency_key] = {value, result};
    if (answers_lost > 0) {
      --answers_lost;
      return Error(Errc::kOutcomeUnknown, "the answer was lost", Committed::kUnknown);
    }
    return result;
  }
  Result<RemoveResult> remove(const std::string& key, const WriteOptions&) {
    RemoveResult result;
    result.deleted = items.erase(key) > 0;
    return result;
  }
  Result<ScanResult> scan(const ScanOptions& range) const {
    ScanResult page;
    for (const auto& [key, item] : items) {
      if (key.starts_with(range.prefix)) page.items.push_back(item);
    }
    return page;
  }
};

class SagaTest : public testing::Test {
 protected:
  SagaStep step(const std::string& name) {
    return {name,
            [this, name](const SagaCall& call) {
              did.push_back("+" + name);
              keys.push_back(call.idempotency_key);
              const auto at = answers.find(name);
              return at == answers.end() ? SagaAnswer::done(name + "-of-" + call.id) : at->second;
            },
            [this, name](const SagaCall&) {
              did.push_back("-" + name);
              const auto at = answers.find("-" + name);
              return at == answers.end() ? SagaAnswer::done() : at->second;
            }};
  }
  Saga saga() {
    SagaOptions options;
    options.attempts_max = 3;
    options.pause = [this](std::chrono::milliseconds time) {
      waited += time;
      if (meanwhile) meanwhile();
    };
    return {database, "order", {step("stock"), step("pay"), step("ship")}, options};
  }

  PlayedDatabase database;
  std::map<std::string, SagaAnswer> answers;  // of steps that do not just succeed
  std::vector<std::string> did;
  std::vector<std::string> keys;
  std::chrono::milliseconds waited{0};
  std::function<void()> meanwhile;
};

using Did = std::vector<std::string>;

TEST_F(SagaTest, AllStepsHappen_DoneWithTheirResults) {
  const SagaReport report = saga().run("7", "two apples").value();
  EXPECT_EQ(report.state, SagaState::kDone);
  EXPECT_EQ(did, (Did{"+stock", "+pay", "+ship"}));
  EXPECT_EQ(report.results.at("pay"), "pay-of-7");
  EXPECT_EQ(saga().run("7", "two apples")->state, SagaState::kDone);
  EXPECT_EQ(did.size(), 3u) << "a saga that has ended is not run again";
  EXPECT_EQ(saga().run("7", "three apples").error().code, Errc::kIdempotencyMismatch);
}

TEST_F(SagaTest, AStepFails_ThoseBeforeItAreUndone_TheLastFirst) {
  answers["ship"] = SagaAnswer::failed("no lorry");
  const SagaReport report = saga().run("7").value();
  EXPECT_EQ(report.state, SagaState::kUndone);
  EXPECT_EQ(report.step, "ship");
  EXPECT_EQ(report.reason, "no lorry");
  EXPECT_EQ(did, (Did{"+stock", "+pay", "+ship", "-pay", "-stock"}));
}

TEST_F(SagaTest, NobodyKnowsWhetherAStepHappened_TriedAgainWithTheSameKey_ThenUndoneAsWell) {
  answers["pay"] = SagaAnswer::again("no answer");
  const SagaReport report = saga().run("7").value();
  EXPECT_EQ(report.state, SagaState::kUndone);
  EXPECT_EQ(did, (Did{"+stock", "+pay", "+pay", "+pay", "-pay", "-stock"}));
  EXPECT_EQ(keys[1], keys[3]);
  EXPECT_NE(keys[0], keys[1]);
  EXPECT_GE(waited, std::chrono::milliseconds{300});
}

TEST_F(SagaTest, ThrownExceptions_AreTakenForNoAnswer) {
  Saga throws(
      database, "order",
      {{"bad",
        [](const SagaCall&) -> SagaAnswer { throw std::runtime_error("connection reset"); }}},
      {.attempts_max = 2, .pause = [](std::chrono::milliseconds) {}});
  EXPECT_EQ(throws.run("7")->reason, "connection reset");
}

TEST_F(SagaTest, TheProgramDies_AnotherOneGoesOnWhereItWas) {
  database.puts_until_death = 2;  // begun, and the first step noted
  EXPECT_EQ(saga().run("7").error().code, Errc::kFenced);
  database.puts_until_death = -1;
  did.clear();
  EXPECT_EQ(saga().unfinished()->at(0).step, "pay");
  const std::vector<SagaReport> taken = saga().take_over().value();
  ASSERT_EQ(taken.size(), 1u);
  EXPECT_EQ(taken[0].state, SagaState::kDone);
  EXPECT_EQ(did, (Did{"+pay", "+ship"})) << "what nobody had noted is done again, no more";
  EXPECT_TRUE(saga().unfinished()->empty());
}

TEST_F(SagaTest, ASagaThatMoves_IsNotTakenOver) {
  database.puts_until_death = 2;
  ASSERT_FALSE(saga().run("7"));
  database.puts_until_death = -1;
  did.clear();
  meanwhile = [this] {
    meanwhile = nullptr;
    Item& item = database.items.begin()->second;
    item.mod_revision = ++database.newest;  // somebody drives it
  };
  EXPECT_TRUE(saga().take_over()->empty());
  EXPECT_TRUE(did.empty());
}

TEST_F(SagaTest, AnswersOfTheStoreAreLost_TheSagaKnowsItsOwnWrites) {
  database.answers_lost = 2;
  EXPECT_EQ(saga().run("7")->state, SagaState::kDone);
  EXPECT_EQ(did, (Did{"+stock", "+pay", "+ship"}));
}

TEST_F(SagaTest, AStepCannotBeUndone_StuckUntilAPersonHasLooked) {
  answers["ship"] = SagaAnswer::failed("no lorry");
  answers["-pay"] = SagaAnswer::again("the bank is closed");
  const SagaReport stuck = saga().run("7").value();
  EXPECT_EQ(stuck.state, SagaState::kStuck);
  EXPECT_EQ(stuck.step, "pay");
  EXPECT_EQ(stuck.reason, "the bank is closed");
  EXPECT_EQ(saga().unfinished()->size(), 1u);
  EXPECT_EQ(saga().forget("7").error().code, Errc::kBadRequest);
  EXPECT_EQ(saga().retry("7")->state, SagaState::kStuck);

  did.clear();
  const SagaReport settled = saga().settle("7").value();
  EXPECT_EQ(settled.state, SagaState::kUndone);
  EXPECT_EQ(settled.reason, "no lorry");
  EXPECT_EQ(did, (Did{"-stock"}));
  EXPECT_TRUE(saga().forget("7"));
  EXPECT_TRUE(database.items.empty());
}

TEST_F(SagaTest, BadNames_AndOtherSteps_AreRefusedBeforeAnythingRuns) {
  EXPECT_EQ(saga().run("").error().code, Errc::kBadRequest);
  EXPECT_EQ(saga().run("a}b").error().code, Errc::kBadRequest);
  EXPECT_EQ(saga().run(std::string(101, 'a')).error().code, Errc::kBadRequest);
  Saga twice(database, "order", {step("pay"), step("pay")});
  EXPECT_EQ(twice.run("7").error().code, Errc::kBadRequest);
  ASSERT_TRUE(saga().run("7"));
  Saga other(database, "order", {step("pay")});
  did.clear();
  EXPECT_EQ(other.run("7").error().code, Errc::kConfiguration);
  EXPECT_TRUE(did.empty());
}

TEST(SagaOnPartitionsTest, StepsThatSpanPartitions_AreDoneOnce_OrUndone) {
  cairn::sim::Cluster cluster(1, {.adjust = [](Options& options) { options.partitions = 8; }});
  ASSERT_TRUE(cluster.start());
  KeyValue& kv = cluster.node(1);
  // Each transfer loses its first answer, and so is sent twice.
  const auto transfer = [&kv](std::int64_t amount) {
    return [&kv, amount](const SagaCall& call) {
      const auto paid =
          kv.txn({.then = {TxnOp::add("buyer/" + call.id, -amount), TxnOp::add("shop", amount)},
                  .idempotency_key = call.idempotency_key});
      return paid.value().replayed ? SagaAnswer::done() : SagaAnswer::again("no answer");
    };
  };
  const auto ship = [](const SagaCall& call) {
    return call.input == "tea" ? SagaAnswer::done() : SagaAnswer::failed("sold out");
  };
  Saga orders(kv, "order", {{"pay", transfer(5), transfer(-5)}, {"ship", ship, {}}});
  for (int i = 0; i < 8; ++i) {
    const bool in_stock = i % 2 == 0;
    const std::string id = std::to_string(i);
    EXPECT_EQ(orders.run(id, in_stock ? "tea" : "cake").value().state,
              in_stock ? SagaState::kDone : SagaState::kUndone);
    EXPECT_EQ(kv.get("buyer/" + id).value().value().value, in_stock ? "-5" : "0");
  }
  EXPECT_EQ(kv.get("shop").value().value().value, "20");
  EXPECT_TRUE(orders.unfinished().value().empty());
}

TEST(SagaRecordTest, Text_IsReadBack_AndNothingElseIsTaken) {
  SagaRecord record;
  record.steps = {"with blank", "with\nline"};
  record.input = "a\\b \n c";
  record.results["with blank"] = "x y\nz";
  record.step = 1;
  const std::string text = record.text();
  const std::optional<SagaRecord> read = SagaRecord::parse(text);
  ASSERT_TRUE(read);
  EXPECT_EQ(read->text(), text);
  EXPECT_EQ(read->input, record.input);
  EXPECT_EQ(read->results, record.results);
  for (std::size_t end = 0; end < text.size(); ++end) {
    static_cast<void>(SagaRecord::parse(text.substr(0, end)));  // an answer, whatever it is
  }
  EXPECT_FALSE(SagaRecord::parse("hello"));
  EXPECT_FALSE(SagaRecord::parse("cairn saga 1\nstate running\nstep 5\nhas a\n"));
  EXPECT_FALSE(SagaRecord::parse("cairn saga 1\nstate dancing\nhas a\n"));
}

}  // namespace
}  // namespace cairn::kv
