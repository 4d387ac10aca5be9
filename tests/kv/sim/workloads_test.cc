// The clients and oracles of the features: their runs are green and reach every path that they
// name, and the model of transactions follows the contract. tests/sim/bugs shows that they can
// fail.
#include <gmock/gmock.h>

#include <limits>
#include <map>
#include <string>
#include <vector>

#include "kv/sim/oracles/txn_model.h"
#include "kv/sim/run.h"

namespace cairn::kv::sim {
namespace {

/// Runs seeds until all probes with one of the prefixes have been reached.
void expect_probes_reached(const char* profile, const std::vector<std::string>& prefixes) {
  constexpr std::uint64_t kSeedsMax = 40;
  std::map<std::string, std::uint64_t> reached;
  std::string missing;
  for (std::uint64_t seed = 1; seed <= kSeedsMax; ++seed) {
    const RunResult result = run({.seed = seed, .profile = profile});
    ASSERT_EQ(result.failure, "") << "kvsim --profile " << profile << " --seed " << seed;
    for (const auto& [name, times] : result.probes)
      for (const std::string& prefix : prefixes)
        if (name.starts_with(prefix)) reached[name] += times;
    missing.clear();
    for (const auto& [name, times] : reached)
      if (times == 0) missing += " " + name;
    if (missing.empty()) break;
  }
  EXPECT_GT(reached.size(), prefixes.size());
  EXPECT_EQ(missing, "");
}

TEST(SimWorkloads, Transactions_ReachEveryPath) {
  expect_probes_reached("transactions", {"txn-"});
}

TEST(SimWorkloads, PastListsAndUsage_ReachEveryPath) {
  expect_probes_reached("past", {"past-", "list-", "usage-"});
}

TEST(SimWorkloads, Ranges_ReachEveryPath) {
  expect_probes_reached("ranges", {"range-"});
}

TEST(SimWorkloads, Consistency_ReachesEveryPath) {
  expect_probes_reached("consistency", {"level-"});
}

TEST(SimWorkloads, BulkLoads_ReachEveryPath) {
  expect_probes_reached("bulk", {"bulk-"});
}

TEST(SimWorkloads, Watches_ReachEveryPath) {
  expect_probes_reached("watches", {"watch-"});
}

TEST(SimWorkloads, Leases_ReachEveryPath) {
  expect_probes_reached("leases", {"ttl-"});
}

TEST(SimWorkloads, Locks_ReachEveryPath) {
  expect_probes_reached("locks", {"lock-", "fence-"});
}

TEST(SimWorkloads, Library_ReachesEveryPath) {
  expect_probes_reached("library", {"library-"});
}

// --- the model of transactions -------------------------------------------------------------------

const Items kTwoItems{{"p/a", {"p/a", "5", 10, 20, 2}}, {"p/b", {"p/b", "text", 30, 30, 1}}};

bool holds(const Compare& compare) {
  return effect_of({.conditions = {compare}}, kTwoItems, 40).result.succeeded;
}

TEST(SimTxnModel, AbsentKey_HasZerosAndNoValue) {
  using enum Compare::Relation;
  EXPECT_TRUE(holds({"none", Compare::Field::kVersion, kEqual, 0}));
  EXPECT_TRUE(holds({"none", Compare::Field::kValue, kNotEqual}));
  EXPECT_FALSE(holds({"none", Compare::Field::kValue, kEqual}));
  EXPECT_FALSE(holds({"none", Compare::Field::kValue, kLess, 0, "z"}));
}

TEST(SimTxnModel, Prefix_AsksEveryKeyBelowIt) {
  using enum Compare::Relation;
  constexpr auto kBelow = Compare::Scope::kPrefix;
  EXPECT_TRUE(holds({"p/", Compare::Field::kModRevision, kLessOrEqual, 30, "", kBelow}));
  EXPECT_FALSE(holds({"p/", Compare::Field::kModRevision, kLess, 30, "", kBelow}));
  EXPECT_TRUE(holds({"q/", Compare::Field::kVersion, kGreater, 7, "", kBelow}));
  EXPECT_TRUE(holds({"p/", Compare::Field::kCount, kEqual, 2, "", kBelow}));
}

TEST(SimTxnModel, Reads_SeeTheWritesBeforeThem) {
  const Txn txn{.then = {TxnOp::add("p/a", -7), TxnOp::remove("p/b"), TxnOp::list("p/")}};
  const TxnEffect effect = effect_of(txn, kTwoItems, 40);
  ASSERT_EQ(effect.result.results.at(2).items.size(), 1u);
  const Item& sum = effect.result.results[2].items[0];
  EXPECT_EQ(sum.value, "-2");
  EXPECT_EQ(sum.version, 3u);
  EXPECT_EQ(sum.create_revision, 10u);
  EXPECT_EQ(effect.writes.size(), 2u);
}

TEST(SimTxnModel, AddThatFails_UndoesTheWritesBeforeIt) {
  const TxnEffect text =
      effect_of({.then = {TxnOp::put("c", "1"), TxnOp::add("p/b", 1)}}, kTwoItems, 40);
  EXPECT_EQ(text.error, Errc::kNotANumber);
  EXPECT_TRUE(text.writes.empty());
  const Txn too_much{.then = {TxnOp::add("p/a", std::numeric_limits<std::int64_t>::max())}};
  EXPECT_EQ(effect_of(too_much, kTwoItems, 40).error, Errc::kOutOfRange);
}

}  // namespace
}  // namespace cairn::kv::sim
