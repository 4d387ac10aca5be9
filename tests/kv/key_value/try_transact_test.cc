// try_transact(): a function's error undoes its writes, and a lost answer commits nothing twice.
#include <memory>
#include <stdexcept>

#include "tests/kv/key_value/contract.h"
#include "tests/kv/key_value/forwarding_driver.h"
#include "tests/kv/store/support.h"

namespace cairn::kv {
namespace {

using namespace std::chrono_literals;

TEST_P(Contract, TryTransact_WhoseFunctionFailsHalfway_WritesNothing) {
  set("alice", "100");
  const auto pay = [](const std::string& to) {
    return kv().try_transact([&](Transaction& t) -> Result<std::int64_t> {
      t.add(key("alice"), -10);
      if (!t.get(key(to))) return Error(Errc::kKeyNotFound, "no such account");
      return t.add(key(to), 10).number(key("alice"));
    });
  };
  const auto refused = pay("bob");
  ASSERT_EQ(outcome_of(refused), "key_not_found");
  EXPECT_EQ(refused.error().detail, "no such account");
  EXPECT_EQ(at("alice"), "100");
  set("bob", "0");
  EXPECT_EQ(pay("bob").value(), 90);
  EXPECT_EQ(at("alice") + " " + at("bob"), "90 10");
}

TEST_P(Contract, TryTransact_ReturnsTheValueOfTheRunThatCommitted) {
  set("n", "1");
  int runs = 0;
  auto seen = kv().try_transact([&](Transaction& t) -> Result<std::unique_ptr<std::int64_t>> {
    auto n = std::make_unique<std::int64_t>(t.number(key("n")));
    if (++runs == 1) set("n", "5");
    t.put(key("n"), *n + 1);
    return n;
  });
  EXPECT_EQ(*seen.value(), 5);
  EXPECT_EQ(at("n"), "6");
}

TEST_P(Contract, TryTransact_TakesAnIdempotencyKey_OnlyWithoutAValue) {
  set("stock", "1");
  const auto sell = [](Transaction& t) -> Result<void> {
    if (t.number(key("stock")) == 0) return Error(Errc::kOutOfRange, "sold out");
    t.add(key("stock"), -1);
    return {};
  };
  const auto count = [](Transaction& t) -> Result<int> { return t.add(key("stock"), 1), 1; };
  EXPECT_EQ(outcome_of(kv().try_transact(count, {key("order")})), "bad_request");
  EXPECT_EQ(outcome_of(kv().try_transact(sell, {key("order")})), "ok");
  EXPECT_EQ(outcome_of(kv().try_transact(sell, {key("order")})), "ok") << "It is a repeat.";
  EXPECT_EQ(outcome_of(kv().try_transact(sell, {key("another")})), "out_of_range");
  EXPECT_EQ(at("stock"), "0");
}

TEST_P(Contract, TryTransact_ThatThrowsAbortsOrSetsAResult_WritesNothing) {
  const auto ending_with = [](const std::function<void(Transaction&)>& end) {
    return kv().try_transact(
        [&](Transaction& t) -> Result<int> { return end(t.put(key("k"), 1)), 7; });
  };
  EXPECT_THROW((void)ending_with([](auto&) { throw std::range_error("mine"); }), std::range_error);
  EXPECT_EQ(ending_with([](Transaction& t) { t.abort(); }).value(), 7);
  EXPECT_EQ(outcome_of(ending_with([](Transaction& t) { t.result("lost"); })), "bad_request");
  EXPECT_EQ(at("k"), "-");
}

using TryTransact = StoreFixture;

TEST_F(TryTransact, WithoutPeers_KeepsNoIdempotencyKeys) {
  const auto count = [](Transaction& t) -> Result<std::int64_t> {
    return t.add("n", 1).number("n");
  };
  for (const Storage storage : {Storage::kMemory, Storage::kBackgroundSync, Storage::kDurable}) {
    open({.data_dir = storage == Storage::kMemory ? "" : directory(),
          .idempotency_keys_max = 1,
          .storage = storage});
    put("n", "0");
    for (int n = 1; n <= 3; ++n) EXPECT_EQ(store().try_transact(count).value(), n);
  }
}

TEST_F(TryTransact, OnAMember_KeepsAnIdempotencyKeyForEachCommit) {
  TestCluster cluster =
      TestCluster::start(1, [](Options& options) { options.idempotency_keys_max = 1; }).value();
  const auto write = [](Transaction& t) -> Result<void> {
    t.put("k", "v");
    return {};
  };
  ASSERT_TRUE(takes_transactions(cluster.node(1)));
  EXPECT_EQ(outcome_of(cluster.node(1).try_transact(write)), "ok");
  EXPECT_EQ(outcome_of(cluster.node(1).try_transact(write)), "overloaded");
}

/// Loses the answers of the first commits, and keeps a copy of each commit.
class LosesCommits final : public ForwardingDriver {
 public:
  using ForwardingDriver::ForwardingDriver;

  void request(Request&& request, Callback<Reply>&& done) override {
    const auto* const txn = std::get_if<Txn>(&request);
    if (txn == nullptr || txn->then.empty() || txn->then[0].kind == TxnOp::Kind::kGet)
      return ForwardingDriver::request(std::move(request), std::move(done));
    commits.push_back(*txn);
    last_commit_ends_at = now() + std::chrono::milliseconds(txn->timeout);
    if (to_lose-- <= 0) return ForwardingDriver::request(std::move(request), std::move(done));
    auto lose = [done](const auto&) {
      done(Error(Errc::kOutcomeUnknown, "", Committed::kUnknown));
    };
    if (delivers_lost) return ForwardingDriver::request(std::move(request), lose);
    after({}, lose);
  }

  int to_lose = 0;
  bool delivers_lost = true;
  std::vector<Txn> commits;
  std::chrono::microseconds last_commit_ends_at{0};
};

class LostCommit : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster.start());
    ASSERT_TRUE(
        eventually(real, [&] { return real.txn({.then = {TxnOp::list("")}}).has_value(); }));
  }

  static constexpr std::chrono::seconds kWindow{20};
  sim::Cluster cluster{1, {.adjust = [](Options& options) {
                         options.partitions = 4;
                         options.idempotency_window = kWindow;
                       }}};
  KeyValue real = cluster.node(1);
  std::shared_ptr<LosesCommits> driver = std::make_shared<LosesCommits>(real);
  KeyValue kv{driver};
  int runs = 0;
  const std::function<Result<std::int64_t>(Transaction&)> count = [this](Transaction& t) {
    ++runs;
    for (const char* name : {"a", "b", "c", "d"}) t.add(name, 1);
    return t.number("a");
  };
};

TEST_F(LostCommit, IsSentAgain_AndTheFunctionRunsOnce) {
  driver->to_lose = 3;
  EXPECT_EQ(kv.try_transact(count).value(), 1);
  EXPECT_EQ(runs, 1);
  EXPECT_EQ(kv.try_transact(count).value(), 2);
  EXPECT_EQ(value_at(real, "d"), "2");
}

TEST_F(LostCommit, ThatArrivesAfterTheNextRun_DoesNothing) {
  driver->to_lose = 1;
  driver->delivers_lost = false;
  const auto take_if_free = [&](Transaction& t) -> Result<void> {
    const bool is_free = !t.get("seat");
    if (++runs == 1) real.put("seat", "another").value();
    t.add(is_free ? "taken" : "refused", 1);
    return {};
  };
  EXPECT_EQ(outcome_of(kv.try_transact(take_if_free)), "ok");
  ASSERT_TRUE(real.remove("seat")) << "The first commit's condition now holds again.";
  EXPECT_FALSE(real.txn(driver->commits.at(0)).value().succeeded);
  EXPECT_EQ(value_at(real, "taken") + value_at(real, "refused"), "-1");
}

TEST_F(LostCommit, IsNotSentAgainOnceItsKeyMayBeForgotten) {
  driver->to_lose = 1'000'000;
  const auto began = kv.now();
  const auto lost = kv.try_transact(count, {.timeout = 10 * kWindow});
  ASSERT_EQ(outcome_of(lost), "outcome_unknown");
  EXPECT_EQ(lost.error().committed, Committed::kUnknown);
  EXPECT_GT(driver->commits.size(), 10u);
  EXPECT_LT(driver->last_commit_ends_at - began, kWindow / 2 + 1s);
  EXPECT_EQ(value_at(real, "d"), "1");
}

TEST_F(LostCommit, CannotHappenToARunThatOnlyReads) {
  const auto read = [](Transaction& t) -> Result<std::int64_t> { return t.number("a"); };
  EXPECT_EQ(kv.try_transact(read).value(), 0);
  EXPECT_TRUE(driver->commits.empty());
}

}  // namespace
}  // namespace cairn::kv
