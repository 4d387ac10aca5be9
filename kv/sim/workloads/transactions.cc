// Clients that run transactions. Each answer must match running the transaction on the state just
// before its log entry, and that entry must commit during the call. Together this is strict
// serializability. Independently of the log, the accounts of a bank must add up to zero.
#include <algorithm>
#include <array>
#include <cstdlib>
#include <limits>

#include "kv/sim/oracles/txn_model.h"
#include "kv/sim/workloads/witness.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

namespace {

TxnEffect effect_after(const Txn& txn, const KeyArea& area, const Model& model, raft::Index index,
                       Revision revision) {
  Items items;
  for (const Item& item : model.at_prefix(area.prefix, index)) items[item.key] = item;
  return effect_of(txn, std::move(items), revision);
}

}  // namespace

std::string check_txn_results(const TxnResult& seen, const TxnResult& expected) {
  if (seen.succeeded != expected.succeeded) return "took the wrong branch";
  if (seen.results.size() != expected.results.size()) return "has a wrong number of results";
  for (std::size_t i = 0; i < seen.results.size(); ++i) {
    const TxnOpResult& a = seen.results[i];
    const TxnOpResult& b = expected.results[i];
    std::string wrong = check_item(a.item, b.item) + check_items(a.items, b.items);
    if (std::tie(a.kind, a.version, a.created, a.deleted, a.number, a.more, a.next) !=
        std::tie(b.kind, b.version, b.created, b.deleted, b.number, b.more, b.next))
      wrong += "its numbers are not those of the model";
    if (!wrong.empty()) return "operation " + std::to_string(i) + ": " + wrong;
  }
  return {};
}

namespace {

/// Checks that the entry at `index` is this transaction: it changed all that the transaction
/// writes, and nothing else.
std::string check_txn_writes(const TxnEffect& effect, const Model& model, raft::Index index) {
  const std::span<const Model::Change> changes = model.changes_at(index);
  const auto same = [](const auto& write, const Model::Change& change) {
    return write.first == change.key && same_item(write.second, change.after);
  };
  return std::ranges::equal(effect.writes, changes, same) ? "" : "its entry wrote something else";
}

}  // namespace

std::string check_txn(const Txn& txn, const KeyArea& area, const Span& span, const TxnResult& seen,
                      const Model& model) {
  const raft::Index index = model.index_of(seen.revision);
  if (index == 0 && seen.revision != 0) return "has a revision that nobody stamped";
  // A transaction that changes nothing needs no entry of its own.
  const TxnEffect reading = effect_after(txn, area, model, index, seen.revision);
  if (!reading.error && reading.writes.empty() && check_txn_results(seen, reading.result).empty())
    return check_fresh(span, model, index);
  if (index <= span.commit_at_begin || index > span.commit_at_end)
    return "its place in the log, " + std::to_string(index) + ", lies outside of the call";
  const TxnEffect effect = effect_after(txn, area, model, index - 1, seen.revision);
  if (effect.error) return std::string("should have failed with ") + name(*effect.error);
  return check_txn_results(seen, effect.result) + check_txn_writes(effect, model, index);
}

namespace {

class TransactionWorkload final : public Workload {
 public:
  explicit TransactionWorkload(Scene& scene)
      : Workload(scene, "TXN", "txn", 3,
                 {"txn-then", "txn-otherwise", "txn-add-refused", "txn-sent-again", "txn-replayed",
                  "txn-transfers", "txn-transfer-conflicts", "txn-batch-required",
                  "txn-batch-refused"}) {}

 private:
  static constexpr int kTries = 4;
  static constexpr std::uint64_t kAccounts = 3;

  /// The state of one transaction across all its retries.
  struct PendingTask {
    KeyArea& area;
    Txn txn{};
    std::vector<std::string> receipts{};  // the log may hold at most one of these values
    std::optional<Span> first{};
    int tries = 0;
    bool maybe_done = false;
  };
  using PendingTaskPtr = std::shared_ptr<PendingTask>;

  [[nodiscard]] bool needs_former_owners() const override { return false; }

  void act(Actor& actor) override {
    const std::uint64_t what = actor.random.between(1, 10);
    const auto task = std::make_shared<PendingTask>(PendingTask{pick_area(actor)});
    if (what <= 2) return batch(actor, task->area);
    if (what <= 5) return transfer(actor, task, new_value());
    compose(actor, *task);
    send(actor, task);
  }

  // --- random transactions

  /// Returns a random condition. It uses the last item seen by any client, so equality is common.
  Compare any_condition(Actor& actor, const KeyArea& area) {
    raft::Random& random = actor.random;
    Compare compare{.key = pick_key(actor, area)};
    const Item& seen = last_seen_[compare.key];
    compare.field = static_cast<Compare::Field>(random.between(0, 4));
    compare.relation = static_cast<Compare::Relation>(random.between(0, 5));
    const std::array<std::uint64_t, 5> numbers{random.between(0, 2), 0, seen.version,
                                               seen.mod_revision, seen.create_revision};
    compare.number = numbers.at(static_cast<std::size_t>(compare.field));
    if (compare.field == Compare::Field::kValue) compare.value = seen.value;
    if (compare.field == Compare::Field::kValue && chance(random, 400)) {
      // Draw this number first: the order in which arguments are evaluated differs by compiler.
      const auto number = static_cast<std::int64_t>(random.between(0, 8)) - 6;
      compare = Compare::value_as_number(chance(random, 900) ? area.prefix + "n" : compare.key,
                                         compare.relation, number);
    }
    if (chance(random, 700)) return compare;
    compare.scope = chance(random, 500) ? Compare::Scope::kPrefix : Compare::Scope::kRange;
    compare.key = area.prefix + (compare.scope == Compare::Scope::kPrefix ? "x/" : "k2");
    if (compare.scope == Compare::Scope::kRange) compare.end = area.prefix + "x/2";
    return compare;
  }

  TxnOp any_operation(Actor& actor, const KeyArea& area) {
    raft::Random& random = actor.random;
    const std::string key = pick_key(actor, area);
    const std::uint64_t what = random.between(1, 40);
    if (what <= 8) return TxnOp::get(key);
    if (what <= 14)
      return TxnOp::list(area.prefix + "x/", what % 3 + 1, {.reverse = what % 2 == 0});
    if (what <= 16) return TxnOp::remove_prefix(area.prefix + "x/");
    if (what == 17) return TxnOp::add(key, 1);
    if (what <= 19) return TxnOp::add(area.prefix + "n", std::numeric_limits<std::int64_t>::max());
    if (what == 24) return TxnOp::add(area.prefix + "n", 1).keeping_ttl();
    if (what <= 23) return TxnOp::add(area.prefix + "n", static_cast<std::int64_t>(what) - 23);
    if (what == 40) return TxnOp::put(key, new_value()).keeping_ttl();
    TxnOp write = what <= 29 ? TxnOp::remove(key) : TxnOp::put(key, new_value());
    write.return_previous = chance(random, 500);
    return write;
  }

  std::vector<TxnOp> any_branch(Actor& actor, PendingTask& task) {
    const auto writes = [](const TxnOp& op) {
      return op.kind != TxnOp::Kind::kGet && op.kind != TxnOp::Kind::kList;
    };
    std::vector<TxnOp> branch;
    for (std::uint64_t left = actor.random.between(1, 4); left > 0; --left) {
      const TxnOp op = any_operation(actor, task.area);
      const auto clashes = [&](const TxnOp& other) {
        return writes(other) && (op.key.starts_with(other.key) || other.key.starts_with(op.key));
      };
      if (!writes(op) || std::ranges::none_of(branch, clashes)) branch.push_back(op);
    }
    if (std::ranges::any_of(branch, writes)) branch.push_back(new_receipt(task));
    return branch;
  }

  TxnOp new_receipt(PendingTask& task) {
    return TxnOp::put(task.area.prefix + "receipt", task.receipts.emplace_back(new_value()));
  }

  void compose(Actor& actor, PendingTask& task) {
    Txn& txn = task.txn;
    for (std::uint64_t left = actor.random.between(0, 2); left > 0; --left)
      txn.conditions.push_back(any_condition(actor, task.area));
    txn.then = any_branch(actor, task);
    txn.otherwise = any_branch(actor, task);
    if (chance(actor.random, 400)) txn.idempotency_key = new_value();
    txn.timeout = plan().timeout;
  }

  void send(Actor& actor, const PendingTaskPtr& task) {
    const auto then = [this, &actor, task](const Span& span, const Result<TxnResult>& result) {
      const Span whole = note(*task, span, result);
      const bool keyed = !task->txn.idempotency_key.empty() && !task->receipts.empty();
      if (refused_with(result, Errc::kNotANumber) || refused_with(result, Errc::kOutOfRange))
        expect_refusal(*task, whole, result.error());
      if (result) expect_answer(task->txn, task->area, whole, *result);
      // Sometimes resend even after a success, to test the idempotency key.
      const bool again = result ? chance(actor.random, 300) : is_trouble(result.error());
      if (!keyed || !again || task->tries == kTries) return finish(actor, task, whole);
      reached("txn-sent-again");
      pick_node(actor);
      after(Time(30'000), [this, &actor, task] { send(actor, task); });
    };
    await(actor, "txn", task->area, world().request(actor.at, task->txn), then,
          {Errc::kNotANumber, Errc::kOutOfRange});
  }

  /// Records one attempt, and returns the span of all the task's attempts so far.
  Span note(PendingTask& task, const Span& span, const Result<TxnResult>& result) {
    if (!task.first) task.first = span;
    ++task.tries;
    task.maybe_done = task.maybe_done || may_have_happened(result);
    if (result && result->replayed) reached("txn-replayed");
    return span.since(*task.first);
  }

  void expect_answer(const Txn& txn, const KeyArea& area, const Span& span, const TxnResult& seen) {
    reached(seen.succeeded ? "txn-then" : "txn-otherwise");
    worked(area);
    for (const TxnOpResult& result : seen.results) {
      if (result.item) last_seen_[result.item->key] = *result.item;
      for (const Item& item : result.items) last_seen_[item.key] = item;
    }
    expect(span, [txn, &area, span, seen](const Model& model) {
      return check_txn(txn, area, span, seen, model);
    });
  }

  void expect_refusal(const PendingTask& task, const Span& span, const Error& error) {
    reached("txn-add-refused");
    expect(span, [txn = task.txn, &area = task.area, span, error](const Model& model) {
      return check_some_moment(span, [&](raft::Index index) {
        const bool fits = effect_after(txn, area, model, index, 0).error == error.code;
        return fits ? "" : std::string("no reason for ") + name(error.code);
      });
    });
  }

  void finish(Actor& actor, const PendingTaskPtr& task, const Span& span) {
    expect(span, [task](const Model& model) -> std::string {
      std::size_t times = 0;
      for (const std::string& receipt : task->receipts) times += model.writes_of(receipt).size();
      if (times > 1) return "took effect " + std::to_string(times) + " times";
      return times == 1 && !task->maybe_done ? "was told no, and took effect" : "";
    });
    rest(actor);
  }

  // --- transfers between bank accounts

  /// Reads the accounts and then writes two of them if neither has changed. Every attempt goes
  /// under one idempotency key, so the money moves once even if an attempt's fate is unknown.
  void transfer(Actor& actor, const PendingTaskPtr& task, const std::string& name) {
    const Txn look{.then = {TxnOp::list(task->area.prefix + "bank/")}, .timeout = plan().timeout};
    const auto then = [=, this, &actor](const Span& span, const Result<TxnResult>& result) {
      if (!result) return finish(actor, task, span);
      expect_answer(look, task->area, span, *result);
      Items accounts;
      std::int64_t total = 0;
      for (const Item& account : result->results.at(0).items) {
        accounts[account.key] = account;
        total += std::atoll(account.value.c_str());
      }
      if (total != 0) fail(span, "the accounts add up to " + std::to_string(total));
      task->txn = {.idempotency_key = name, .timeout = plan().timeout, .attempt = true};
      const std::uint64_t from = actor.random.between(0, kAccounts - 1);
      book(*task, accounts, from, -10);
      book(*task, accounts, (from + 1) % kAccounts, 10);
      task->txn.then.push_back(new_receipt(*task));
      attempt(actor, task);
    };
    await(actor, "txn that reads", task->area, world().request(actor.at, look), then);
  }

  static void book(PendingTask& task, Items& accounts, std::uint64_t number, std::int64_t amount) {
    const std::string key = task.area.prefix + "bank/" + std::to_string(number);
    const Item& account = accounts[key];
    task.txn.conditions.push_back(Compare::revision_is(key, account.mod_revision));
    task.txn.then.push_back(
        TxnOp::put(key, std::to_string(std::atoll(account.value.c_str()) + amount)));
  }

  void attempt(Actor& actor, const PendingTaskPtr& task) {
    const auto then = [this, &actor, task](const Span& span, const Result<TxnResult>& result) {
      const Span whole = note(*task, span, result);
      if (result && !result->replayed) expect_answer(task->txn, task->area, span, *result);
      const bool moved = result && result->succeeded;
      if (result) reached(moved ? "txn-transfers" : "txn-transfer-conflicts");
      if (moved) {
        expect(span, [task, revision = result->revision](const Model& model) {
          const auto receipt = model.at(task->area.prefix + "receipt", model.index_of(revision));
          const bool own = receipt && std::ranges::count(task->receipts, receipt->value) == 1;
          return own ? "" : "was told yes, and no attempt took effect there";
        });
      }
      if (task->tries == kTries || (moved && chance(actor.random, 800)))
        return finish(actor, task, whole);
      transfer(actor, task, task->txn.idempotency_key);
    };
    await(actor, "transfer", task->area, world().request(actor.at, task->txn), then);
  }

  // --- batches with requirements

  void batch(Actor& actor, KeyArea& area) {
    WriteBatch batch;
    for (std::uint64_t left = actor.random.between(1, 2); left > 0; --left) {
      const std::string key = pick_key(actor, area);
      batch.require(key, chance(actor.random, 600) ? last_seen_[key].mod_revision : 0);
    }
    const std::string value = new_value();
    batch.put(pick_key(actor, area), value);
    const auto then = [=, this, &actor](const Span& span, const Result<BatchResult>& result) {
      if (result) reached("txn-batch-required");
      if (refused_with(result, Errc::kRevisionMismatch)) reached("txn-batch-refused");
      expect(span, [=](const Model& model) { return check_batch(batch, span, result, model); });
      rest(actor);
    };
    await(actor, "batch", area, world().write(actor.at, batch, {.timeout = plan().timeout}), then,
          {Errc::kRevisionMismatch});
  }

  static std::string check_batch(const WriteBatch& batch, const Span& span,
                                 const Result<BatchResult>& result, const Model& model) {
    const auto met_after = [&](raft::Index index) {
      return std::ranges::all_of(batch.requirements(), [&](const auto& required) {
        return model.at(required.key, index).value_or(Item{}).mod_revision == required.revision;
      });
    };
    const std::vector<raft::Index> writes = model.writes_of(batch.operations().front().value);
    if (result && writes != std::vector{model.index_of(result->revision)})
      return "was told yes, and did not take effect there";
    if (!writes.empty() && !may_have_happened(result)) return "was told no, and took effect";
    if (!writes.empty() && !met_after(writes.front() - 1)) return "ignored a requirement";
    if (!refused_with(result, Errc::kRevisionMismatch)) return {};
    return check_some_moment(
        span, [&](raft::Index index) { return met_after(index) ? "its requirements hold" : ""; });
  }

  Items last_seen_;
};

}  // namespace

std::unique_ptr<Workload> make_transaction_workload(Scene& scene) {
  return std::make_unique<TransactionWorkload>(scene);
}

}  // namespace cairn::kv::sim
