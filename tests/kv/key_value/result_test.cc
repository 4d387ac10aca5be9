// What a transaction returns, and what its idempotency key keeps of that.
#include "tests/kv/key_value/contract.h"

namespace cairn::kv {
namespace {

TransactFunction take_head_of(std::string queue) {
  return [queue = std::move(queue)](Transaction& t) {
    const auto head = t.list(queue, 1);
    if (head.empty()) return t.result("empty").abort();
    t.remove(head[0].key).result(head[0].value);
  };
}

TEST_P(Contract, Result_OfARepeat_IsThatOfTheRunThatCommitted) {
  set("q/1", "first");
  set("q/2", "second");
  const auto take = [&](const std::string& id) {
    const TransactResult taken = kv().transact(take_head_of(key("q/")), {id}).value();
    return taken.result + (taken.replayed ? " again" : taken.committed ? "" : " aborted");
  };
  EXPECT_EQ(take(key("one")), "first");
  EXPECT_EQ(take(key("one")), "first again");
  EXPECT_EQ(take(""), "second");
  EXPECT_EQ(take(key("one")), "first again");
  EXPECT_EQ(take(key("two")), "empty aborted");
  set("q/3", "third");
  EXPECT_EQ(take(key("two")), "third");

  Answers<TransactResult> answers;
  kv().async_transact(take_head_of(key("q/")), {key("two")}, answers.callback());
  EXPECT_EQ(answers.take(kv()).value().result, "third");
}

TEST_P(Contract, Result_OfARunThatOnlyReads_IsKeptToo) {
  const auto look = [](Transaction& t) { t.result(t.get(key("k")).value().value); };
  set("k", "then");
  EXPECT_EQ(kv().transact(look, {key("id")}).value().result, "then");
  set("k", "now");
  EXPECT_EQ(kv().transact(look, {key("id")}).value().result, "then");
  EXPECT_EQ(kv().transact(look).value().result, "now");
}

TEST_P(Contract, Result_ThatIsKept_HoldsAtTheRevisionOfItsCommit) {
  set("k", "before");
  const auto overtaken_once = [](Transaction& t) {
    const std::string value = t.get(key("k")).value().value;
    if (value == "before") set("k", "after");
    t.result(value);
  };
  EXPECT_EQ(kv().transact(overtaken_once, {key("id")}).value().result, "after");
  const auto without_keys = [](Transaction& t) { t.result("nothing was read"); };
  EXPECT_FALSE(kv().transact(without_keys, {key("other")}).value().replayed);
  EXPECT_TRUE(kv().transact(without_keys, {key("other")}).value().replayed);
}

TEST_P(Contract, Result_AcrossPartitions_IsKept_WhereverTheNextRunWrites) {
  const std::string queue = "queue of " + GetParam() + "/";
  for (int i = 0; i < 8; ++i) kv().put(queue + std::to_string(i), std::to_string(i)).value();
  for (const bool replayed : {false, true}) {
    for (int i = 0; i < 8; ++i) {
      const auto taken = kv().transact(take_head_of(queue), {key(std::to_string(i))}).value();
      EXPECT_EQ(taken.result, std::to_string(i));
      EXPECT_EQ(taken.replayed, replayed);
    }
  }
}

TEST_P(Contract, Result_HasALimit_AndComesOnlyFromTheLastRun) {
  const auto of_size = [](std::size_t size) {
    return kv().transact(
        [size](Transaction& t) { t.put(key("k"), "v").result(std::string(size, 'r')); },
        {key(std::to_string(size))});
  };
  EXPECT_EQ(outcome_of(of_size(kTxnResultBytesMax + 1)), "too_large");
  EXPECT_EQ(at("k"), "-");
  EXPECT_EQ(of_size(kTxnResultBytesMax).value().result.size(), kTxnResultBytesMax);

  const auto overtaken_once = [](Transaction& t) {
    if (t.get(key("k"))->value == "v") t.result("stale"), set("k", "w");
    t.put(key("copy"), "1");
  };
  EXPECT_EQ(kv().transact(overtaken_once).value().result, "");
}

TEST_P(Contract, Result_OfADeclaredTransaction_ComesOnlyWithSuccess) {
  const Txn create{.conditions = {Compare::absent(key("k"))},
                   .then = {TxnOp::put(key("k"), "v")},
                   .result = "made"};
  EXPECT_EQ(kv().txn(create).value().result, "made");
  EXPECT_EQ(kv().txn(create).value().result, "");
}

}  // namespace
}  // namespace cairn::kv
