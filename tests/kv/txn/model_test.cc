// Random transactions against a model that copies the whole state for each of them.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kv/engine/txn/txn_read.h"
#include "tests/kv/engine/fixture.h"
#include "tests/kv/txn/random_txn.h"

namespace cairn::kv::test {
namespace {

class TxnModel {
 public:
  Result<TxnResult> apply(const Txn& txn, Revision revision) {
    TxnResult result;
    bool met_text = false;
    const auto failed =
        std::ranges::find_if(txn.conditions, [&](const Compare& c) { return !holds(c, met_text); });
    if (met_text)
      return Error(Errc::kNotANumber,
                   member_name("if", static_cast<std::size_t>(failed - txn.conditions.begin())));
    result.succeeded = failed == txn.conditions.end();
    const auto before = items;
    for (const TxnOp& op : result.succeeded ? txn.then : txn.otherwise) {
      TxnOpResult one{.kind = op.kind};
      if (const auto refusal = carry_out(op, revision, one)) {
        items = before;
        return Error(*refusal,
                     member_name(result.succeeded ? "then" : "else", result.results.size()));
      }
      result.results.push_back(one);
    }
    return result;
  }

  std::map<std::string, Item> items;

 private:
  template <class T>
  static bool related(const T& a, Compare::Relation relation, const T& b) {
    const bool outcomes[] = {a == b, a != b, (a < b), a <= b, (a > b), a >= b};
    return outcomes[static_cast<int>(relation)];
  }

  bool holds(const Compare& c, bool& met_text) const {
    std::vector<Item> found;
    for (const auto& [key, item] : items) {
      const bool in_scope[] = {key == c.key, key.starts_with(c.key),
                               key >= c.key && (c.end.empty() || key < c.end)};
      if (in_scope[static_cast<int>(c.scope)]) found.push_back(item);
    }
    if (c.field == Compare::Field::kCount)
      return related<std::uint64_t>(found.size(), c.relation, c.number);
    if (c.scope == Compare::Scope::kKey && found.empty()) {
      if (c.field == Compare::Field::kValue) return c.relation == Compare::Relation::kNotEqual;
      found.push_back({.value = "0"});
    }
    return std::ranges::all_of(found, [&](const Item& item) {
      if (c.field == Compare::Field::kValue) return related(item.value, c.relation, c.value);
      if (c.field == Compare::Field::kValueAsNumber) {
        met_text = item.value == "text";
        return !met_text && related<std::int64_t>(std::stoll(item.value), c.relation,
                                                  static_cast<std::int64_t>(c.number));
      }
      const std::uint64_t numbers[] = {0, 0, item.version, item.mod_revision, item.create_revision};
      return related(numbers[static_cast<int>(c.field)], c.relation, c.number);
    });
  }

  void store(const std::string& key, const std::string& value, Revision now, TxnOpResult& result) {
    const auto [at, created] = items.try_emplace(key, Item{key, "", now});
    at->second.value = value;
    at->second.mod_revision = now;
    result.version = ++at->second.version;
    result.created = created;
  }

  std::optional<Errc> carry_out(const TxnOp& op, Revision now, TxnOpResult& result) {
    using Kind = TxnOp::Kind;
    const auto below = [&](const auto& entry) { return entry.first.starts_with(op.key); };
    const bool present = items.contains(op.key);
    if (present && (op.kind == Kind::kGet || op.return_previous)) result.item = items[op.key];
    if (op.kind == Kind::kPut) store(op.key, op.value, now, result);
    if (op.kind == Kind::kRemove) result.deleted = items.erase(op.key);
    if (op.kind == Kind::kRemovePrefix) result.deleted = std::erase_if(items, below);
    if (op.kind == Kind::kList) {
      for (const auto& entry : items)
        if (below(entry)) result.items.push_back(entry.second);
      if (op.reverse) std::ranges::reverse(result.items);
      result.more = result.items.size() > op.limit;
      if (result.more) result.items.resize(op.limit);
    }
    if (op.kind != Kind::kAdd) return std::nullopt;
    if (present && items[op.key].value == "text") return Errc::kNotANumber;
    const std::int64_t was = present ? std::stoll(items[op.key].value) : 0;
    if (op.by > 0 && was > INT64_MAX - op.by) return Errc::kOutOfRange;
    result.number = was + op.by;
    store(op.key, std::to_string(result.number), now, result);
    return std::nullopt;
  }
};

class TxnAgainstModel : public EngineTest {
 protected:
  /// Applies a few transactions in one batch, each of which must answer as the model does.
  void apply_batch(RandomTxns& random) {
    std::vector<Command> commands;
    std::vector<std::string> expected;
    for (auto n = 1 + random.below(12); n > 0; --n) {
      const Revision revision = last_revision() + commands.size() + 1;
      const Txn txn = random.txn(revision);
      expected.push_back(describe(model_.apply(txn, revision)));
      outcomes_.insert(expected.back().substr(0, 4));
      commands.push_back(command_of(txn));
    }
    const std::vector<Answer> answers = run_batch(commands);
    for (std::size_t i = 0; i < answers.size(); ++i)
      ASSERT_EQ(describe(txn_result_of(answers[i])), expected[i]);
  }

  void read_without_an_entry(RandomTxns& random) {
    Txn txn = random.txn(last_revision());
    const auto writes = [](const TxnOp& op) { return !only_reads(op); };
    std::erase_if(txn.then, writes);
    std::erase_if(txn.otherwise, writes);
    txn.otherwise.push_back(TxnOp::list(""));
    ASSERT_EQ(describe(read_txn_at(*engine_->view(), kGroup, command_of(txn).txn)),
              describe(model_.apply(txn, 0)));
  }

  /// Applies what the engine lacks of the log, an entry at a time.
  void catch_up() {
    for (raft::Index index = group().applied; index < log_.size(); ++index) {
      const ApplyItem item{kGroup, log_[index]};
      ASSERT_TRUE(engine_->apply(std::span(&item, 1)));
    }
  }

  TxnModel model_;
  std::set<std::string> outcomes_;
};

TEST_F(TxnAgainstModel, RandomTransactions_AnswerAlikeWhateverIsCachedBatchedOrReplayed) {
  const char* const given = std::getenv("CAIRN_SEED");
  const std::uint64_t seed = given != nullptr ? std::strtoull(given, nullptr, 10) : 1;
  SCOPED_TRACE("replay: CAIRN_SEED=" + std::to_string(seed));
  RandomTxns random(seed);
  run(raise_level());
  for (int round = 1; round <= 600; ++round) {
    ASSERT_NO_FATAL_FAILURE(apply_batch(random));
    ASSERT_NO_FATAL_FAILURE(read_without_an_entry(random));
    if (round % 70 == 0) {
      ASSERT_TRUE(flush());
    }
    if (round % 50 != 0) continue;
    const std::string before = digest();
    EngineOptions options = small_options();
    if (round % 100 == 0) options.metadata_table_bytes = 0;
    close();
    open(options);
    ASSERT_NO_FATAL_FAILURE(catch_up());
    ASSERT_EQ(digest(), before);
  }
  EXPECT_EQ(outcomes_, (std::set<std::string>{"then", "else", "not_", "out_"}));
}

}  // namespace
}  // namespace cairn::kv::test
