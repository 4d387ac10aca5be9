// Clients that send etcd-style requests: nested transactions over ranges, paginated reads that
// switch nodes, compactions, and a lease with a client-chosen id.
#include <algorithm>
#include <array>

#include "kv/command/requests/range_rules.h"
#include "kv/sim/oracles/range_model.h"
#include "kv/sim/workloads/call_scope.h"
#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {
namespace {

constexpr auto kChosenLease = static_cast<LeaseId>(-7);

std::string check_range_result(const RangeOpResult& seen, const RangeOpResult& owed) {
  if (seen.kind != owed.kind || seen.succeeded != owed.succeeded ||
      seen.results.size() != owed.results.size())
    return "took the wrong branch";
  if (seen.count != owed.count)
    return "counted " + std::to_string(seen.count) + ", the log says " + std::to_string(owed.count);
  if (seen.more != owed.more) return "is wrong about further items";
  std::string wrong = check_items(seen.items, owed.items);
  for (std::size_t i = 0; wrong.empty() && i < seen.results.size(); ++i)
    wrong = check_range_result(seen.results[i], owed.results[i]);
  return wrong;
}

std::string check_range_page(const RangePage& seen, const RangePage& owed) {
  return check_range_result({.items = seen.items, .count = seen.count, .more = seen.more},
                            {.items = owed.items, .count = owed.count, .more = owed.more});
}

RangeTxnEffect range_effect_after(const RangeTxn& txn, const Model& model, raft::Index index,
                                  Revision revision) {
  return range_effect_of(txn, model.items_at(index), revision,
                         [&model](Revision past) { return model.items_at(model.index_at(past)); });
}

class RangeWorkload final : public Workload {
 public:
  explicit RangeWorkload(Scene& scene)
      : Workload(scene, "RANGE", "ranges", 3,
                 {"range-txn-writes", "range-txn-reads", "range-key-not-found", "range-later-pages",
                  "range-compactions", "range-compacted", "range-lease-exists",
                  "range-history-stays"}) {}

 private:
  KeyArea& area() { return areas().front(); }

  void act(Actor& actor) override {
    const std::uint64_t what = actor.random.between(1, 30);
    if (!marked_ || what == 1) return mark_or_end_history(actor);
    if (!granted_ || what == 2) return grant(actor);
    if (what <= 10 || area().answered.empty()) return scribble(actor, area());
    if (what == 11) return compact(actor);
    if (what <= 22) return transact(actor);
    RangeRead asked{pick_span(actor), pick_query(actor, pick_revision(actor))};
    asked.timeout = plan().timeout;
    read(actor, asked);
  }

  // --- random requests ---

  Revision pick_revision(Actor& actor) {
    const auto& answered = area().answered;
    const std::size_t back = actor.random.next() % std::min<std::size_t>(12, answered.size());
    return answered[answered.size() - 1 - back].second;
  }

  KeySpan pick_span(Actor& actor) {
    if (chance(actor.random, 400)) return {area().prefix, prefix_end(area().prefix)};
    return {pick_key(actor, area()), chance(actor.random, 600) ? pick_key(actor, area()) : ""};
  }

  RangeQuery pick_query(Actor& actor, Revision past) {
    RangeQuery query{.limit = actor.random.between(0, 3),
                     .revision = chance(actor.random, 300) ? past : 0,
                     .descending = chance(actor.random, 300),
                     .keys_only = chance(actor.random, 150),
                     .count_only = chance(actor.random, 100)};
    if (chance(actor.random, 300)) query.order = static_cast<ItemField>(actor.random.between(1, 5));
    for (Revision* bound : {&query.min_mod_revision, &query.max_mod_revision,
                            &query.min_create_revision, &query.max_create_revision})
      if (chance(actor.random, 100)) *bound = pick_revision(actor);
    return query;
  }

  RangeCondition pick_condition(Actor& actor) {
    RangeCondition condition{pick_span(actor), static_cast<ItemField>(actor.random.between(1, 5)),
                             static_cast<Compare::Relation>(actor.random.between(0, 5))};
    const std::array<std::uint64_t, 4> numbers{0, 1, kChosenLease, pick_revision(actor)};
    if (condition.field == ItemField::kValue)
      condition.value = "<value 3";
    else
      condition.number =
          static_cast<std::int64_t>(numbers.at(actor.random.next() % numbers.size()));
    return condition;
  }

  RangeOp pick_op(Actor& actor, Revision past, int depth) {
    using enum RangeOp::Kind;
    static constexpr std::array kKinds{kRead, kRead, kPut, kPut, kPut, kRemove, kTxn};
    RangeOp op{.kind = kKinds.at(actor.random.between(0, kKinds.size() - (depth < 3 ? 1 : 2)))};
    if (op.kind == kTxn) {
      fill_level(actor, op, past, depth + 1);
      return op;
    }
    op.keys = op.kind == kPut ? KeySpan{pick_key(actor, area())} : pick_span(actor);
    if (op.kind == kRead) op.query = pick_query(actor, past);
    op.return_previous = op.kind != kRead && chance(actor.random, 400);
    if (op.kind != kPut) return op;
    op.keep_value = chance(actor.random, 100);
    op.keep_lease = chance(actor.random, 100);
    if (!op.keep_value) op.value = new_value();
    if (!op.keep_lease && chance(actor.random, 300)) op.lease = kChosenLease;
    return op;
  }

  template <class Level>
  void fill_level(Actor& actor, Level& txn, Revision past, int depth) {
    for (auto left = actor.random.between(0, 2); left > 0; --left)
      txn.conditions.push_back(pick_condition(actor));
    for (auto* branch : {&txn.then, &txn.otherwise})
      for (auto left = actor.random.between(0, 4); left > 0; --left)
        branch->push_back(pick_op(actor, past, depth));
  }

  // --- calls and their oracles ---

  void transact(Actor& actor) {
    const Revision past = pick_revision(actor);
    RangeTxn txn;
    do {
      txn = {.timeout = plan().timeout};
      fill_level(actor, txn, past, 1);
    } while (check_range_txn(txn, {}));
    const auto then = [=, this, &actor](const Span& span, const Result<RangeTxnResult>& result) {
      rest(actor);
      if (refused_with(result, Errc::kCompacted)) return was_compacted(span, past);
      if (refused_with(result, Errc::kKeyNotFound)) return expect_absent_key(span, txn);
      if (!result) return;
      const bool writes = measure(txn).writes != 0;
      reached(writes ? "range-txn-writes" : "range-txn-reads");
      worked(area());
      expect(span, [txn, span, writes, seen = *result](const Model& model) {
        const raft::Index index = model.index_at(seen.revision);
        const auto owed = range_effect_after(txn, model, index - (writes ? 1 : 0), seen.revision);
        const RangeOpResult whole{
            .kind = RangeOp::Kind::kTxn, .succeeded = seen.succeeded, .results = seen.results};
        return check_fresh(span, model, index) + check_range_result(whole, owed.result);
      });
    };
    await(actor, "range txn", area(), world().request(actor.at, txn), then,
          {Errc::kCompacted, Errc::kKeyNotFound});
  }

  void expect_absent_key(const Span& span, const RangeTxn& txn) {
    reached("range-key-not-found");
    expect(span, [span, txn](const Model& model) {
      return check_some_moment(span, [&](raft::Index index) {
        return range_effect_after(txn, model, index, 1).lacks_key ? "" : "missed a key that exists";
      });
    });
  }

  void read(Actor& actor, const RangeRead& asked) {
    const auto then = [=, this, &actor, floor = floor_](const Span& span,
                                                        const Result<RangePage>& page) {
      const Revision past = asked.query.revision;
      if (refused_with(page, Errc::kCompacted)) was_compacted(span, past);
      if (!page) return rest(actor);
      const Revision revision = past != 0 ? past : page->revision;
      expect(span, [asked, span, floor, revision, seen = *page](const Model& model) -> std::string {
        const raft::Index index = model.index_at(revision);
        for (raft::Index later = index + 1; later <= model.index_at(floor); ++later)
          if (!model.changes_at(later).empty()) return "has read what was compacted";
        return check_fresh(span, model, model.index_at(seen.revision)) +
               check_range_page(seen, page_of(asked.keys, asked.query, model.items_at(index)));
      });
      if (!page->more || asked.query.order != ItemField::kKey) return rest(actor);
      RangeRead next = asked;
      next.query.revision = revision;
      if (asked.query.descending)
        next.keys.end = page->items.back().key;
      else
        next.keys.key = key_after(page->items.back().key);
      reached("range-later-pages");
      pick_node(actor);
      read(actor, next);
    };
    await(actor, "range", area(), world().request(actor.at, asked), then, {Errc::kCompacted});
  }

  void was_compacted(const Span& span, Revision revision) {
    reached("range-compacted");
    if (revision >= floor_asked_) fail(span, "is refused, though nobody has compacted so far");
  }

  void compact(Actor& actor) {
    const Revision revision = pick_revision(actor);
    floor_asked_ = std::max(floor_asked_, revision);
    const auto then = [=, this, &actor, floor = floor_](const Span& span,
                                                        const Result<HistoryState>& state) {
      rest(actor);
      if (refused_with(state, Errc::kCompacted) && state.error().revision < revision)
        fail(span, "is refused above the floor that it names");
      if (!state) return;
      reached("range-compactions");
      if (revision <= floor || state->compacted < revision) fail(span, "has not raised the floor");
      floor_ = std::max(floor_, revision);
    };
    const HistoryRequest asked{.timeout = plan().timeout, .compact = revision};
    await(actor, "compact", and_other_groups(area()), world().request(actor.at, asked), then,
          {Errc::kCompacted});
  }

  void mark_or_end_history(Actor& actor) {
    HistoryRequest asked{.timeout = plan().timeout};
    if (marked_)
      asked.change.emplace();
    else
      asked.serves_etcd = true;
    const auto then = [this, &actor](const Span& span, const Result<HistoryState>& state) {
      rest(actor);
      if (refused_with(state, Errc::kBadRequest)) reached("range-history-stays");
      if (!state) return;
      marked_ = true;
      if (!state->serves_etcd || state->settings.window != kEtcdHistoryWindow)
        fail(span, "leaves etcd's clients without history");
    };
    await(actor, "history", and_other_groups(area()), world().request(actor.at, asked), then,
          {Errc::kBadRequest});
  }

  void grant(Actor& actor) {
    const auto then = [this, &actor, taken = granted_](const Span& span,
                                                       const Result<Lease>& lease) {
      rest(actor);
      const bool exists = refused_with(lease, Errc::kLeaseExists);
      if (exists) reached("range-lease-exists");
      if (lease && (taken || lease->id != kChosenLease)) fail(span, "has granted a wrong id");
      granted_ = granted_ || lease || exists;
    };
    const LeaseRequest asked{.action = LeaseRequest::Action::kGrant,
                             .id = kChosenLease,
                             .ttl = kTtlMax,
                             .timeout = plan().timeout};
    await(actor, "grant", area(), world().request(actor.at, asked), then, {Errc::kLeaseExists});
  }

  bool marked_ = false;
  bool granted_ = false;
  Revision floor_ = 0;        // the highest compaction that was answered
  Revision floor_asked_ = 0;  // the highest compaction that was asked for
};

}  // namespace

std::unique_ptr<Workload> make_range_workload(Scene& scene) {
  return std::make_unique<RangeWorkload>(scene);
}

}  // namespace cairn::kv::sim
