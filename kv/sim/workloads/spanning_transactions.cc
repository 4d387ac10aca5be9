// Clients of transactions, batches and single keys across partitions. Each answer must be what the
// request gives on the cluster's state just below its revision, and all answers together must have
// a serial order that agrees with real time. The accounts of a bank must add up to zero.
#include <algorithm>
#include <cstdlib>
#include <limits>

#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/precedence.h"
#include "kv/sim/workloads/spanning.h"

namespace cairn::kv::sim {

namespace {

class SpanningTransactionWorkload final : public SpanningWorkload {
 public:
  explicit SpanningTransactionWorkload(Scene& scene)
      : SpanningWorkload(
            scene, "SPANNING-TXN", "spanning-txn", 4,
            {"spanning-txn-writes", "spanning-txn-reads", "spanning-txn-refused",
             "spanning-txn-replayed", "spanning-txn-transfers", "spanning-txn-reads-behind"}) {}

 private:
  static constexpr int kTries = 4;
  static constexpr std::uint64_t kAccounts = 5;

  /// The state of one request across all its retries.
  struct PendingTask {
    Txn txn{};
    std::vector<std::string> receipts{};  // the logs may hold at most one of these values
    std::optional<Span> first{};
    int tries = 0;
    bool maybe_done = false;
    std::uint64_t payer = 0;
  };
  using PendingTaskPtr = std::shared_ptr<PendingTask>;

  void act(Actor& actor) override {
    const std::uint64_t what = actor.random.between(1, 20);
    const auto task = std::make_shared<PendingTask>();
    if (what <= 2) return get(actor, pick_key(actor, area()), {});
    if (what == 3) return get(actor, pick_key(actor, area()), {Consistency::kEventual});
    if (what <= 6) return put(actor, task);
    if (what == 7) return remove(actor, task);
    if (what <= 10) return batch(actor, task);
    if (what <= 13) {
      task->payer = actor.random.between(0, kAccounts - 1);
      return transfer(actor, task, new_value());
    }
    compose(actor, *task, what <= 15);
    send(actor, task);
  }

  // --- helpers for all kinds of request

  /// Records one attempt, and returns the span of all the task's attempts so far.
  template <class T>
  static Span note(PendingTask& task, const Span& span, const Result<T>& result) {
    if (!task.first) task.first = span;
    ++task.tries;
    task.maybe_done = task.maybe_done || may_have_happened(result);
    return span.since(*task.first);
  }

  /// Checks an answer. `seen.results` is empty for requests that return no per-operation results.
  void expect_answer(const Txn& txn, const Span& span, const TxnResult& seen) {
    for (const TxnOpResult& result : seen.results) {
      if (result.item) last_seen_[result.item->key] = *result.item;
      for (const Item& item : result.items) last_seen_[item.key] = item;
    }
    area().answered.emplace_back(span.end, seen.revision);
    expect_of_cluster(span, [this, txn, span, seen](const ClusterModel& model) {
      const std::string wrong = check_answer(model, txn, span, seen);
      return wrong.empty() ? wrong : "at revision " + std::to_string(seen.revision) + " " + wrong;
    });
  }

  std::string check_answer(const ClusterModel& model, const Txn& txn, const Span& span,
                           const TxnResult& seen) {
    const KeyRanges named = keys_named(txn, true, true);
    const auto differences = [&seen](const TxnEffect& effect) -> std::string {
      if (effect.error) return std::string("should have failed with ") + name(*effect.error);
      if (!seen.results.empty()) return check_txn_results(seen, effect.result);
      return seen.succeeded == effect.result.succeeded ? "" : "took the wrong branch";
    };
    AnsweredCall call{span.text() + " with revision " + std::to_string(seen.revision), span.begin,
                      span.end, keys_named(txn, seen.succeeded, !seen.succeeded), seen.revision};
    const TxnEffect reading = effect_of(txn, model.at(named, seen.revision), seen.revision);
    if (reading.writes.empty() && differences(reading).empty()) {
      reached("spanning-txn-reads");
      calls_.push_back(std::move(call));
      return {};
    }
    call.saw = std::max<Revision>(seen.revision, 1) - 1;
    const TxnEffect effect = effect_of(txn, model.at(named, call.saw), seen.revision);
    if (std::string wrong = differences(effect); !wrong.empty()) return wrong;
    if (effect.writes.empty()) return "only reads, and " + differences(reading);
    const std::string& key = effect.writes.front().first;
    const ClusterModel::Change* const change = model.last_change(key, seen.revision);
    if (change == nullptr || change->revision != seen.revision) return "has not written " + key;
    if (change->decided_at < span.begin || change->decided_at > span.end)
      return "was decided at " + in_ms(change->decided_at) + ", outside of the call";
    reached("spanning-txn-writes");
    call.decided = change->decided;
    calls_.push_back(std::move(call));
    return model.check_writes(effect, change->decided, seen.revision);
  }

  /// Returns the call's beginning, and each time within it at which a change was decided.
  static std::vector<Time> times_of_changes(const ClusterModel& model, const Span& span) {
    std::vector<Time> times{span.begin};
    for (const auto& change : model.between(0, std::numeric_limits<Revision>::max()))
      if (change.decided_at > span.begin && change.decided_at <= span.end)
        times.push_back(change.decided_at);
    return times;
  }

  /// Returns the items at a revision, without the changes that were decided after `time`.
  static Items decided_by(const ClusterModel& model, const KeyRanges& ranges, Revision revision,
                          Time time) {
    Items items;
    for (const auto& change : model.between(0, revision)) {
      if (change.decided_at > time || !is_among(ranges, change.key)) continue;
      items.erase(change.key);
      if (change.after) items.emplace(change.key, *change.after);
    }
    return items;
  }

  /// Checks that some state no older than the call produces the error. A refusal does not advance
  /// the partitions' revisions, so a partition with a slow clock may afterwards write below the
  /// revisions that the refused transaction saw.
  void expect_refusal(const Txn& txn, const Span& span, Errc code) {
    reached("spanning-txn-refused");
    expect_of_cluster(span, [txn, span, code](const ClusterModel& model) -> std::string {
      const KeyRanges named = keys_named(txn, true, true);
      const std::vector<Time> times = times_of_changes(model, span);
      const auto refuses_at = [&](Revision revision) {
        return std::ranges::any_of(times, [&](Time time) {
          const TxnEffect effect =
              effect_of(txn, decided_by(model, named, revision, time), revision);
          return code == Errc::kRevisionMismatch ? !effect.result.succeeded : effect.error == code;
        });
      };
      const ClusterModel::Change* const newest = model.newest_answered(named, span.begin);
      const Revision oldest = newest != nullptr ? newest->revision : 0;
      if (refuses_at(oldest)) return {};
      for (const auto& change : model.between(oldest, std::numeric_limits<Revision>::max()))
        if (change.decided_at <= span.end && is_among(named, change.key) &&
            refuses_at(change.revision))
          return {};
      return "no state from revision " + std::to_string(oldest) + " on gives " + name(code);
    });
  }

  void expect_at_most_once(const PendingTaskPtr& task, const Span& span) {
    expect_of_cluster(span, [task](const ClusterModel& model) -> std::string {
      std::size_t times = 0;
      std::string revisions;
      for (const std::string& receipt : task->receipts) {
        for (const Revision revision : model.writes_of(receipt)) {
          ++times;
          revisions += " " + std::to_string(revision);
        }
      }
      if (times > 1) return "took effect several times, at" + revisions;
      return times == 1 && !task->maybe_done ? "was told no, and took effect at" + revisions : "";
    });
  }

  TxnOp new_receipt(const Actor& actor, PendingTask& task) {
    return TxnOp::put(area().prefix + "receipt/" + std::to_string(actor.number),
                      task.receipts.emplace_back(new_value()));
  }

  void judge_cluster(const ClusterModel& model) override {
    if (const std::string cycle = find_precedence_cycle(model, calls_); !cycle.empty())
      fail("no serial order agrees with real time: " + cycle);
  }

  // --- single keys and batches

  void get(Actor& actor, const std::string& key, ReadOptions options) {
    options.timeout = plan().timeout;
    const auto then = [this, &actor, key, options](const Span& span,
                                                   const Result<ReadResult>& result) {
      rest(actor);
      if (!result) return;
      if (options.consistency == Consistency::kLinearizable)
        return expect_answer({.then = {TxnOp::get(key)}}, span,
                             {true, result->revision, {{.item = result->item}}});
      expect_of_cluster(span, [key, options, seen = *result](const ClusterModel& model) {
        const std::string at = "at revision " + std::to_string(seen.revision) + " ";
        const ClusterModel::Change* const owed = model.last_change(key, options.min_revision);
        if (owed != nullptr && owed->revision > seen.revision) return at + "misses " + owed->text();
        const std::string wrong = check_item(seen.item, model.at(key, seen.revision));
        return wrong.empty() ? wrong : at + wrong;
      });
    };
    const bool weak = options.consistency != Consistency::kLinearizable;
    await(actor, weak ? "weak get" : "get",
          options.min_revision != 0 ? area() : only_keys(area(), {key}),
          world().get(actor.at, key, options), then);
  }

  /// Reads a key right after its write, mostly at another node, while its partition may not have
  /// finished the write.
  void read_behind(Actor& actor, const std::string& key, Revision revision) {
    reached("spanning-txn-reads-behind");
    pick_node(actor);
    const bool causal = chance(actor.random, 400);
    after(Time(1), [this, &actor, key, revision, causal] {
      get(actor, key, causal ? ReadOptions{Consistency::kCausal, revision} : ReadOptions{});
    });
  }

  void put(Actor& actor, const PendingTaskPtr& task) {
    const TxnOp op = TxnOp::put(pick_key(actor, area()), task->receipts.emplace_back(new_value()));
    const auto then = [this, &actor, task, op](const Span& span, const Result<PutResult>& result) {
      expect_at_most_once(task, note(*task, span, result));
      if (result)
        expect_answer({.then = {op}}, span,
                      {true, result->revision, {{op.kind, result->version, result->created}}});
      rest(actor);
    };
    await(actor, "put", only_keys(area(), {op.key}),
          world().put(actor.at, op.key, op.value, {.timeout = plan().timeout}), then);
  }

  void remove(Actor& actor, const PendingTaskPtr& task) {
    task->txn.then = {TxnOp::remove(pick_key(actor, area()))};
    const auto then = [this, &actor, task](const Span& span, const Result<RemoveResult>& result) {
      rest(actor);
      if (!result) return;
      const TxnOpResult removal{.kind = TxnOp::Kind::kRemove, .deleted = result->deleted ? 1U : 0U};
      expect_answer(task->txn, span, {true, result->revision, {removal}});
    };
    const std::string& key = task->txn.then.front().key;
    await(actor, "remove", only_keys(area(), {key}),
          world().remove(actor.at, key, {.timeout = plan().timeout}), then);
  }

  void batch(Actor& actor, const PendingTaskPtr& task) {
    WriteBatch batch;
    Txn& txn = task->txn;
    for (std::uint64_t left = actor.random.between(0, 2); left > 0; --left) {
      const std::string key = pick_key(actor, area());
      const Revision revision = chance(actor.random, 600) ? last_seen_[key].mod_revision : 0;
      batch.require(key, revision);
      txn.conditions.push_back(Compare::revision_is(key, revision));
    }
    txn.then = {new_receipt(actor, *task)};
    for (std::uint64_t left = actor.random.between(1, 3); left > 0; --left) {
      const std::string key = pick_key(actor, area());
      txn.then.push_back(left == 2 ? TxnOp::remove(key) : TxnOp::put(key, new_value()));
    }
    for (const TxnOp& op : txn.then)
      op.kind == TxnOp::Kind::kPut ? batch.put(op.key, op.value) : batch.remove(op.key);
    const auto then = [this, &actor, task](const Span& span, const Result<BatchResult>& result) {
      expect_at_most_once(task, note(*task, span, result));
      if (refused_with(result, Errc::kRevisionMismatch))
        expect_refusal(task->txn, span, Errc::kRevisionMismatch);
      if (!result) return rest(actor);
      expect_answer(task->txn, span, {true, result->revision});
      read_behind(actor, task->txn.then.back().key, result->revision);
    };
    await(actor, "batch", keys_of(area(), txn),
          world().write(actor.at, batch, {.timeout = plan().timeout}), then,
          {Errc::kRevisionMismatch});
  }

  // --- random transactions. Most use single keys, since a prefix or range locks in all partitions.

  Compare any_condition(Actor& actor) {
    raft::Random& random = actor.random;
    const std::string key = pick_key(actor, area());
    const Item& seen = last_seen_[key];
    const auto relation = static_cast<Compare::Relation>(random.between(0, 5));
    switch (random.between(1, 8)) {
      case 1:
        return {area().prefix + "x/",   Compare::Field::kCount, relation, random.between(0, 2), {},
                Compare::Scope::kPrefix};
      case 2:
        return {area().prefix + "k2",   Compare::Field::kVersion, relation, seen.version, {},
                Compare::Scope::kRange, area().prefix + "x/2"};
      case 3:
        return Compare::value_as_number(area().prefix + "n", relation, std::int64_t{3});
      case 4:
        return {key, Compare::Field::kValue, relation, 0, seen.value};
      case 5:
        return {key, Compare::Field::kCreateRevision, relation, seen.create_revision};
      case 6:
        return Compare::exists(key);
      default:
        return {key, Compare::Field::kModRevision, relation, seen.mod_revision};
    }
  }

  TxnOp any_operation(Actor& actor) {
    const std::string key = pick_key(actor, area());
    const std::uint64_t what = actor.random.between(1, 40);
    if (what <= 10) return TxnOp::get(key);
    if (what <= 13)
      return TxnOp::list(area().prefix + "x/", what % 3 + 1, {.reverse = key.size() % 2 == 0});
    if (what <= 15) return TxnOp::remove_prefix(area().prefix + "x/");
    if (what == 16) return TxnOp::add(key, 1);
    if (what == 17)
      return TxnOp::add(area().prefix + "n", std::numeric_limits<std::int64_t>::max());
    if (what == 22) return TxnOp::add(area().prefix + "n", 2).keeping_ttl();
    if (what <= 21) return TxnOp::add(area().prefix + "n", static_cast<std::int64_t>(what) - 20);
    if (what == 40) return TxnOp::put(key, new_value()).keeping_ttl();
    TxnOp write = what <= 27 ? TxnOp::remove(key) : TxnOp::put(key, new_value());
    write.return_previous = chance(actor.random, 500);
    return write;
  }

  std::vector<TxnOp> any_branch(Actor& actor, PendingTask& task, bool only_gets) {
    const auto writes = [](const TxnOp& op) {
      return op.kind != TxnOp::Kind::kGet && op.kind != TxnOp::Kind::kList;
    };
    std::vector<TxnOp> branch;
    for (std::uint64_t left = actor.random.between(1, 3); left > 0; --left) {
      const TxnOp op = only_gets ? TxnOp::get(pick_key(actor, area())) : any_operation(actor);
      const auto clashes = [&](const TxnOp& other) {
        return writes(other) && (op.key.starts_with(other.key) || other.key.starts_with(op.key));
      };
      if (!writes(op) || std::ranges::none_of(branch, clashes)) branch.push_back(op);
    }
    if (std::ranges::any_of(branch, writes)) branch.push_back(new_receipt(actor, task));
    return branch;
  }

  void compose(Actor& actor, PendingTask& task, bool only_gets) {
    Txn& txn = task.txn;
    for (std::uint64_t left = actor.random.between(0, 2); left > 0; --left)
      txn.conditions.push_back(any_condition(actor));
    txn.then = any_branch(actor, task, only_gets);
    if (!txn.conditions.empty()) txn.otherwise = any_branch(actor, task, only_gets);
    if (!task.receipts.empty() && chance(actor.random, 400)) txn.idempotency_key = new_value();
    txn.timeout = plan().timeout;
  }

  void send(Actor& actor, const PendingTaskPtr& task) {
    const auto then = [this, &actor, task](const Span& span, const Result<TxnResult>& result) {
      const Span whole = note(*task, span, result);
      const bool refused =
          refused_with(result, Errc::kNotANumber) || refused_with(result, Errc::kOutOfRange);
      if (refused) expect_refusal(task->txn, whole, result.error().code);
      if (result) expect_answer(task->txn, whole, *result);
      if (result && result->replayed) reached("spanning-txn-replayed");
      // Sometimes resend even after a success, to test the idempotency key.
      const bool again = result ? chance(actor.random, 300) : !refused;
      if (task->txn.idempotency_key.empty() || !again || task->tries == kTries) {
        expect_at_most_once(task, whole);
        return rest(actor);
      }
      pick_node(actor);
      after(Time(30'000), [this, &actor, task] { send(actor, task); });
    };
    await(actor, "txn", keys_of(area(), task->txn), world().request(actor.at, task->txn), then,
          {Errc::kNotANumber, Errc::kOutOfRange});
  }

  // --- transfers between bank accounts

  std::string account(std::uint64_t number) {
    return area().prefix + "bank/" + std::to_string(number % kAccounts);
  }

  /// Reads the accounts and then writes two of them if neither has changed. All attempts have the
  /// same first key, because its partition keeps their idempotency key.
  void transfer(Actor& actor, const PendingTaskPtr& task, const std::string& name) {
    Txn look{.timeout = plan().timeout};
    const bool lists = chance(actor.random, 400);
    if (lists) look.then = {TxnOp::list(area().prefix + "bank/")};
    for (std::uint64_t i = 0; i < kAccounts && !lists; ++i)
      look.then.push_back(TxnOp::get(account(i)));
    const auto then = [=, this, &actor](const Span& span, const Result<TxnResult>& result) {
      if (!result) {
        expect_at_most_once(task, span);
        return rest(actor);
      }
      expect_answer(look, span, *result);
      if (lists) worked(area());
      Items accounts;
      for (const TxnOpResult& read : result->results) {
        if (read.item) accounts[read.item->key] = *read.item;
        for (const Item& item : read.items) accounts[item.key] = item;
      }
      std::int64_t total = 0;
      for (const auto& [key, item] : accounts) total += std::atoll(item.value.c_str());
      if (total != 0)
        fail(span, "the accounts add up to " + std::to_string(total) + " at revision " +
                       std::to_string(result->revision));
      task->txn = {.idempotency_key = name, .timeout = plan().timeout, .attempt = true};
      book(task->txn, accounts, account(task->payer), -10);
      book(task->txn, accounts, account(task->payer + actor.random.between(1, 2)), 10);
      task->txn.then.push_back(new_receipt(actor, *task));
      attempt(actor, task);
    };
    await(actor, "txn that reads", keys_of(area(), look), world().request(actor.at, look), then);
  }

  static void book(Txn& txn, Items& accounts, const std::string& key, std::int64_t amount) {
    const Item& item = accounts[key];
    txn.conditions.push_back(Compare::revision_is(key, item.mod_revision));
    txn.then.push_back(TxnOp::put(key, std::to_string(std::atoll(item.value.c_str()) + amount)));
  }

  void attempt(Actor& actor, const PendingTaskPtr& task) {
    const auto then = [this, &actor, task](const Span& span, const Result<TxnResult>& result) {
      const Span whole = note(*task, span, result);
      if (result && !result->replayed) expect_answer(task->txn, span, *result);
      const bool moved = result && result->succeeded;
      if (moved) {
        reached("spanning-txn-transfers");
        expect_of_cluster(span, [task, revision = result->revision](const ClusterModel& model) {
          const bool there = std::ranges::any_of(task->receipts, [&](const std::string& receipt) {
            return model.writes_of(receipt) == std::vector{revision};
          });
          return there ? "" : "was told yes, and no attempt wrote at " + std::to_string(revision);
        });
      }
      if (task->tries < kTries && (!moved || chance(actor.random, 200)))
        return transfer(actor, task, task->txn.idempotency_key);
      expect_at_most_once(task, whole);
      rest(actor);
    };
    await(actor, "transfer", keys_of(area(), task->txn), world().request(actor.at, task->txn),
          then);
  }

  Items last_seen_;
  std::vector<AnsweredCall> calls_;  // filled while the answers are judged
};

}  // namespace

std::unique_ptr<Workload> make_spanning_transaction_workload(Scene& scene) {
  return std::make_unique<SpanningTransactionWorkload>(scene);
}

}  // namespace cairn::kv::sim
