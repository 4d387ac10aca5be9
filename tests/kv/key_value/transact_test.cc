// Transactions as functions, on the three drivers for which contract_test.cc instantiates the
// suite.
#include <atomic>
#include <limits>
#include <stdexcept>

#include "tests/kv/key_value/contract.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

TEST_P(Contract, Transact_Commits_OrAborts) {
  set("alice", "15");
  EXPECT_TRUE(kv().transact(pay_ten).value().committed);
  EXPECT_FALSE(kv().transact(pay_ten).value().committed);
  EXPECT_EQ(at("alice") + " " + at("bob"), "5 10");
}

TEST_P(Contract, Transact_SeesItsOwnWrites) {
  for (const std::string name : {"a", "b", "c", "d"}) set("p/" + name, name);
  set("n", "5");
  const auto result = kv().transact([](Transaction& t) {
    t.remove(key("p/a")).put(key("p/bb"), "X").put(key("p/z"), "Z").add(key("p/y"), 7);
    EXPECT_EQ(values_of(t.list(key("p/"))), "bXcd7Z");
    EXPECT_EQ(values_of(t.list(key("p/"), 2)), "bX");
    EXPECT_FALSE(t.get(key("p/a")));
    EXPECT_EQ(t.add(key("n"), 1).add(key("n"), 2).number(key("n")), 8);
    EXPECT_EQ(t.put(key("m"), 1).add(key("m"), 2).number(key("m")), 3);
  });
  ASSERT_EQ(outcome_of(result), "ok");
  EXPECT_EQ(values_of(kv().scan({.prefix = key("")}).value().items), "38bXcd7Z");
}

TEST_P(Contract, Transact_NeverSeesTwoMoments) {
  ASSERT_TRUE(kv().write(WriteBatch().put(key("a"), "1").put(key("b"), "1")));
  int runs = 0;
  const auto result = kv().transact([&](Transaction& t) {
    const auto a = t.number(key("a"));
    if (++runs == 1) kv().write(WriteBatch().put(key("a"), "2").put(key("b"), "2")).value();
    EXPECT_EQ(t.number(key("b")), a);
  });
  // A store reads its own snapshot, and the others notice the change.
  EXPECT_EQ(result.value().attempts, GetParam() == "Store" ? 1u : 2u);
}

TEST_P(Contract, Transact_ThatOnlyReads_OutlastsAWriterWhoChangesEverything) {
  int step = 0;
  // The head names the only other key, which is in any partition.
  const auto advance = [&] {
    const std::string old = GetParam() + "/link/" + std::to_string(step);
    const std::string next = GetParam() + "/link/" + std::to_string(++step);
    kv().write(WriteBatch().remove(old).put(next, "here").put(key("head"), next)).value();
  };
  advance();
  const auto follow = [&](Transaction& t) {
    const std::string head = t.get(key("head")).value().value;
    advance();
    EXPECT_TRUE(t.get(head));
    advance();
    const std::vector<Item> links = t.list(GetParam() + "/link/");
    ASSERT_EQ(links.size(), 1u);
    EXPECT_EQ(links.front().key, head);
    EXPECT_FALSE(t.get(GetParam() + "/link/" + std::to_string(step)));
  };
  // The second run has only the first one's keys read ahead, unless it is the last.
  EXPECT_EQ(kv().transact(follow).value().attempts, 3u);
  EXPECT_EQ(kv().transact(follow, {.attempts_max = 2}).value().attempts, 2u);
}

TEST_P(Contract, Updates_OfOneKey_TakeTurns) {
  constexpr int kCalls = 40;
  const auto increment = [](const Item* was) {
    return std::to_string(was != nullptr ? std::stoi(was->value) + 1 : 1);
  };
  Answers<UpdateResult> answers;
  for (int i = 0; i < kCalls; ++i)
    kv().async_update(key("n"), increment, {.timeout = 60s}, answers.callback());
  std::uint32_t attempts = 0;
  for (int i = 0; i < kCalls; ++i) attempts += answers.take(kv()).value().attempts;
  EXPECT_EQ(at("n"), std::to_string(kCalls));
  // A busy machine may take longer than a call waits for its turn.
  if (GetParam() != "Store" && GetParam() != "Client") {
    EXPECT_LT(attempts, 2u * kCalls);
  }
}

TEST_P(Contract, Transact_NoticesPhantoms) {
  set("p/1", "x");
  set("p/2", "x");
  const std::vector<WriteBatch> intruders = {
      WriteBatch().put(key("p/3"), "x"), WriteBatch().remove(key("p/1")),
      WriteBatch().remove(key("p/2")).put(key("p/4"), "y"), WriteBatch().put(key("other"), "x")};
  std::size_t runs = 0;
  const auto result = kv().transact([&](Transaction& t) {
    t.put(key("seen"), values_of(t.list(key("p/"))));
    kv().write(intruders.at(runs++)).value();
  });
  EXPECT_EQ(result.value().attempts, 4u);
  EXPECT_EQ(at("seen"), "xy");

  const auto first = kv().transact([&](Transaction& t) {
    t.put(key("seen"), values_of(t.list(key("p/"), 1)));
    set("p/9", "behind what was listed");
  });
  EXPECT_EQ(first.value().attempts, 1u);
}

TEST_P(Contract, Transact_ThatCannotGoOn_WritesNothing) {
  set("text", "abc");
  const auto swallowing = kv().transact([](Transaction& t) {
    t.put(key("w"), "1");
    try {
      (void)t.get(key(std::string(5000, 'k')));
    } catch (...) {
      // The call must fail all the same.
    }
  });
  EXPECT_EQ(outcome_of(swallowing), "key_too_large");
  const auto text = [](Transaction& t) { t.put(key("w"), t.number(key("text"))); };
  EXPECT_EQ(outcome_of(kv().transact(text)), "not_a_number");
  const auto blind = [](Transaction& t) { t.put(key("w"), "1").add(key("text"), 1); };
  EXPECT_EQ(outcome_of(kv().transact(blind)), "not_a_number");
  const auto huge = [](Transaction& t) {
    t.put(key("w"), std::numeric_limits<std::int64_t>::max()).add(key("w"), 1);
  };
  EXPECT_EQ(outcome_of(kv().transact(huge)), "out_of_range");
  const auto throwing = [](Transaction& t) {
    t.put(key("w"), "1");
    throw std::runtime_error("mine");
  };
  EXPECT_THROW((void)kv().transact(throwing), std::runtime_error);
  const auto overtaken = [](Transaction& t) {
    t.put(key("w"), t.number(key("n")));
    set("n", "1");
  };
  EXPECT_EQ(outcome_of(kv().transact(overtaken, {.attempts_max = 3})), "txn_conflict");
  EXPECT_EQ(at("w"), "-");
}

TEST_P(Contract, Transact_StoresNumbersAsTheyAre) {
  const auto stored = [](const auto& value) {
    const auto result = kv().transact([&](Transaction& t) { t.put(key("n"), value); });
    return result ? at("n") : outcome_of(result);
  };
  enum Mask : std::uint64_t { kAll = std::numeric_limits<std::uint64_t>::max() };
  EXPECT_EQ(stored(19.99), "19.99");
  EXPECT_EQ(stored(19.99F), "19.99");
  EXPECT_EQ(stored(1e6), "1000000");
  EXPECT_EQ(stored(std::atomic<double>(0.5)), "0.5");
  EXPECT_EQ(stored(-std::numeric_limits<double>::denorm_min()),
            "-0." + std::string(323, '0') + "5");
  EXPECT_EQ(stored(std::numeric_limits<double>::infinity()), "not_a_number");
  EXPECT_EQ(stored('y'), "y");
  EXPECT_EQ(stored(std::uint8_t{121}), "121");
  EXPECT_EQ(stored(true), "1");
  EXPECT_EQ(stored(0), "0");
  EXPECT_EQ(stored(std::numeric_limits<std::uint64_t>::max()), "18446744073709551615");
  EXPECT_EQ(stored(kAll), "18446744073709551615");
  EXPECT_EQ(stored(std::numeric_limits<std::int64_t>::min()), "-9223372036854775808");
  ASSERT_TRUE(kv().transact([](Transaction& t) { t.put(key("n"), {}); }));
  EXPECT_EQ(at("n"), "");
}

template <class By>
constexpr bool kDeclaredAddTakes = requires(By by) {
  TxnOp::add("n", by);
};
static_assert(kDeclaredAddTakes<std::size_t> && !kDeclaredAddTakes<double>);

TEST_P(Contract, Transact_AddsOnlyWhatItCanAddExactly) {
  const auto added = [](auto by) {
    return outcome_of(kv().transact([&](Transaction& t) { t.add(key("n"), by); }));
  };
  EXPECT_EQ(added(std::size_t{5}), "ok");
  EXPECT_EQ(added(-2.0), "ok");
  EXPECT_EQ(added(0.5), "not_a_number");
  EXPECT_EQ(added(std::numeric_limits<double>::quiet_NaN()), "not_a_number");
  EXPECT_EQ(added(1e19), "out_of_range");
  EXPECT_EQ(added(std::numeric_limits<std::uint64_t>::max()), "out_of_range");
  EXPECT_EQ(at("n"), "3");
}

TEST_P(Contract, Transact_AddsWithALifetime) {
  const LeaseId lease = kv().grant_lease(std::chrono::minutes{5}, key("")).value().id;
  const Lifetime hour{.ttl = std::chrono::hours{1}};
  ASSERT_TRUE(kv().transact([&](Transaction& t) {
    t.add(key("twice"), 1).add(key("twice"), std::size_t{2}, hour);
    t.put(key("leased"), 4, hour).add(key("leased"), 1, {.lease = lease});
  }));
  EXPECT_EQ(at("twice") + at("leased"), "35");
  EXPECT_GT(kv().get(key("twice")).value().value().ttl, std::chrono::minutes{59});
  EXPECT_EQ(kv().get(key("leased")).value().value().lease, lease);
  ASSERT_TRUE(kv().revoke_lease(lease));
}

TEST_P(Contract, UnsignedOperand_BeyondInt64_IsRefused) {
  constexpr auto kHuge = std::numeric_limits<std::uint64_t>::max();
  const auto is = [](auto n) { return Compare::value_as_number(key("n"), {}, n); };
  EXPECT_EQ(outcome_of(kv().txn({.then = {TxnOp::add(key("n"), kHuge)}})), "out_of_range");
  EXPECT_EQ(outcome_of(kv().txn({.conditions = {is(kHuge)}})), "out_of_range");
  ASSERT_TRUE(kv().txn({.conditions = {is(0U)}, .then = {TxnOp::add(key("n"), kHuge / 2)}}));
  EXPECT_EQ(at("n"), "9223372036854775807");
}

TEST_P(Contract, Repeat_UnderItsKey_GetsTheFirstResult_ThoughItsFunctionAborts) {
  const TransactOptions once{.idempotency_key = key("order")};
  EXPECT_FALSE(kv().transact(pay_ten, once).value().committed) << "an abort is not kept";
  set("alice", "10");
  const TransactResult first = kv().transact(pay_ten, once).value();
  const TransactResult repeat = kv().transact(pay_ten, once).value();
  EXPECT_TRUE(first.committed && !first.replayed);
  EXPECT_TRUE(repeat.committed && repeat.replayed);
  EXPECT_EQ(repeat.revision, first.revision);
  const auto throwing = [](Transaction& t) { (void)t.get(key("gone")).value(); };
  EXPECT_TRUE(kv().transact(throwing, once).value().replayed);
  EXPECT_EQ(at("bob"), "10");
}

TEST_P(Contract, Update_UnderItsKey_HappensOnce) {
  const auto append = [](const Item* was) { return (was ? was->value : "") + "x"; };
  EXPECT_EQ(kv().update(key("k"), append, {.idempotency_key = key("1")}).value().value, "x");
  EXPECT_EQ(kv().update(key("k"), append).value().value, "xx");
  EXPECT_EQ(kv().update(key("k"), append, {.idempotency_key = key("1")}).value().value, "x");
  EXPECT_FALSE(kv().update(key("k"), [](const Item*) { return std::nullopt; }).value().value);
  EXPECT_EQ(at("k"), "xx");
}

TEST_P(Contract, Transfers_AtOnce_SpendNoMoreThanThereIs) {
  set("alice", "50");
  Answers<TransactResult> answers;
  for (int i = 0; i < 8; ++i) kv().async_transact(pay_ten, {.timeout = 60s}, answers.callback());
  int paid = 0;
  for (int i = 0; i < 8; ++i) paid += answers.take(kv()).value().committed ? 1 : 0;
  EXPECT_EQ(paid, 5);
  EXPECT_EQ(at("alice") + " " + at("bob"), "0 50");
}

}  // namespace
}  // namespace cairn::kv
