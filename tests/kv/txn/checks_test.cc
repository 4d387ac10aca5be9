// The gate's checks of a transaction, and which prefixes and ranges lie in one partition.
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "kv/cluster/placement/scope.h"
#include "kv/node/service/admission/txn_checks.h"
#include "tests/kv/txn/random_txn.h"

namespace cairn::kv::test {
namespace {

std::string verdict_on(const Txn& txn) {
  const auto refusal = check_txn(TxnMembers(txn), Options{.batch_operations_max = 1024});
  return refusal ? describe(Result<TxnResult>(*refusal)) : "passes";
}

TxnOp put_for(std::chrono::milliseconds ttl, LeaseId lease = 0) {
  return {.kind = TxnOp::Kind::kPut, .key = "k", .lease = lease, .ttl = ttl};
}

TEST(TxnChecks, BadInput_IsRefusedWithTheNameOfItsMember) {
  using std::chrono::milliseconds;
  const TxnOp get = TxnOp::get("a");
  const std::vector<std::pair<Txn, std::string>> cases = {
      {{}, "passes"},
      {{.conditions = {Compare::exists("a"), {}}}, "key_empty at if[1]"},
      {{.conditions = {{.key = "a", .end = "b"}}}, "bad_request at if[0]"},
      {{.conditions = {{.key = "a", .field = Compare::Field{9}}}}, "bad_request at if[0]"},
      {{.conditions = {{.key = "k", .value = "b"}}}, "bad_request at if[0]"},
      {{.conditions = {{.key = "k", .field = Compare::Field::kValue, .number = 500}}},
       "bad_request at if[0]"},
      {{.conditions = {{.key = "k", .field = Compare::Field::kValueAsNumber, .value = "5"}}},
       "bad_request at if[0]"},
      {{.conditions = {Compare::value_as_number("k", Compare::Relation::kLess, -5)}}, "passes"},
      {{.then = {{.kind = TxnOp::Kind::kPut, .key = "k", .by = 1}}}, "bad_request at then[0]"},
      {{.then = {{.kind = TxnOp::Kind::kRemovePrefix, .limit = 5}}}, "bad_request at then[0]"},
      {{.then = {TxnOp::add("k", 1, milliseconds{1000})}}, "passes"},
      {{.then = {TxnOp::add("k", 1, milliseconds{999})}}, "bad_request at then[0]"},
      {{.conditions = std::vector(1025, Compare::exists("a"))}, "too_large at if[1024]"},
      {{.then = std::vector(1024, get)}, "passes"},
      {{.then = std::vector(1025, get)}, "too_large at then[1024]"},
      {{.then = std::vector(1000, get), .otherwise = std::vector(25, get)},
       "too_large at else[24]"},
      {{.then = {get, TxnOp::get(std::string(4097, 'k'))}}, "key_too_large at then[1]"},
      {{.otherwise = {TxnOp::put("a", std::string((1u << 20) + 1, 'v'))}}, "too_large at else[0]"},
      {{.then = {TxnOp::list("", 0)}}, "bad_request at then[0]"},
      {{.then = {TxnOp::list("", 10'001)}}, "bad_request at then[0]"},
      {{.then = {{.key = "a", .lease = 5}}}, "bad_request at then[0]"},
      {{.then = {put_for(milliseconds{1000})}}, "passes"},
      {{.then = {put_for(milliseconds{999})}}, "bad_request at then[0]"},
      {{.then = {put_for(milliseconds{-1})}}, "bad_request at then[0]"},
      {{.then = {put_for(milliseconds{1000}, 5)}}, "bad_request at then[0]"},
      {{.then = {TxnOp::put("a", ""), get, TxnOp::add("a", 1)}}, "duplicate_key at then[2]"},
      {{.then = {TxnOp::put("q/1", ""), TxnOp::remove_prefix("q/")}}, "duplicate_key at then[1]"},
      {{.then = {TxnOp::put("a", "")}, .otherwise = {TxnOp::remove("a")}}, "passes"},
  };
  for (std::size_t i = 0; i < cases.size(); ++i)
    EXPECT_EQ(verdict_on(cases[i].first), cases[i].second) << "case " << i;
  const Compare large = Compare::value_is("a", std::string(1u << 20, 'v'));
  EXPECT_TRUE(verdict_on({.conditions = std::vector(8, large)}).starts_with("too_large"));
}

TEST(TxnChecks, RandomBranches_AreDuplicatesExactlyIfTwoWritesMeet) {
  RandomTxns random(1);
  for (int i = 0; i < 3000; ++i) {
    Txn txn;
    for (auto n = random.below(10); n > 0; --n) txn.then.push_back(random.operation());
    ASSERT_EQ(verdict_on(txn).starts_with("duplicate_key"), writes_a_key_twice(txn.then))
        << "seed 1, round " << i;
  }
}

TEST(TxnChecks, Range_IsInOnePartitionOnlyWithinItsTag) {
  EXPECT_TRUE(range_in_one_partition("x{t}a", "x{t}b", 4));
  EXPECT_TRUE(range_in_one_partition("x{t}", "x{t~", 4));
  EXPECT_FALSE(range_in_one_partition("x{t}", std::string("x{t~\0", 5), 4));
  EXPECT_FALSE(range_in_one_partition("x{t}", "", 4));
  EXPECT_FALSE(range_in_one_partition("x{}a", "x{}b", 4));
  EXPECT_TRUE(range_in_one_partition("", "", 1));
}

TEST(TxnChecks, BatchRequirements_AreCheckedLikeItsKeys) {
  const auto verdict = [](const WriteBatch& batch) {
    WriteOptions options;
    const auto refusal = check_write_extensions(batch_command(batch, options), Options());
    return refusal ? describe(Result<TxnResult>(*refusal)) : "passes";
  };
  EXPECT_EQ(verdict(WriteBatch().put("{u1}a", "").require_absent("{u1}b")), "passes");
  EXPECT_EQ(verdict(WriteBatch().put("a", "").require("a", 1).require("", 1)),
            "key_empty at require[1]");
}

}  // namespace
}  // namespace cairn::kv::test
