#include "kv/engine/txn/range_plan.h"

#include <algorithm>
#include <map>
#include <utility>

#include "kv/command/requests/range_rules.h"
#include "kv/engine/engine.h"
#include "kv/engine/txn/range_selection.h"

namespace cairn::kv {
namespace {

/// Plans one RangeTxn. After a refusal or a read error it stops, and plan() reports the cause.
class RangePlanner {
 public:
  RangePlanner(Revision revision, TxnSource& source, const PastWalk& past, std::size_t visits_max)
      : revision_(revision), source_(source), past_(past), visits_max_(visits_max) {}

  boost::system::result<TxnPlan> plan(const RangeTxn& txn) {
    RangeTxnResult result;
    run_level(txn, result);
    if (failure_) return failure_;
    plan_.answer.revision = revision_;
    plan_.answer.record = encode_range_results(result);
    if (plan_.answer.record.size() > kAnswerRecordBytesMax) refuse(Errc::kTooLarge);
    if (!refusal_) return std::move(plan_);
    TxnPlan refused;
    refused.answer.error = refusal_;
    return refused;
  }

 private:
  template <class Level, class LevelResult>
  void run_level(const Level& txn, LevelResult& all) {
    all.succeeded = std::ranges::all_of(txn.conditions,
                                        [this](const RangeCondition& one) { return holds(one); });
    for (const RangeOp& op : all.succeeded ? txn.then : txn.otherwise) {
      if (stopped()) return;
      RangeOpResult& result = all.results.emplace_back(RangeOpResult{.kind = op.kind});
      if (op.kind == RangeOp::Kind::kRead) read(op, result);
      if (op.kind == RangeOp::Kind::kPut) put(op, result);
      if (op.kind == RangeOp::Kind::kRemove) remove(op, result);
      if (op.kind == RangeOp::Kind::kTxn) run_level(op, result);
      for (const Item& item : result.items) answer_bytes_ += answer_bytes_of(item);
      if (answer_bytes_ > kAnswerRecordBytesMax) refuse(Errc::kTooLarge);
    }
  }

  bool holds(const RangeCondition& condition) {
    bool all = holds_of_one(condition, Item());
    walk(condition.keys, 0, [&](Item&& item) {
      all = holds_of_one(condition, item);
      return count_visit(condition.keys) && all;
    });
    return all;
  }

  void read(const RangeOp& op, RangeOpResult& result) {
    RangeSelection selection(op.query);
    const bool sees_writes = op.query.revision == 0;
    const auto offer = [&](Item&& item) {
      if (!count_visit(op.keys)) return false;
      if (item.version == 0) return true;
      ++result.count;
      if (!selection.offer(std::move(item))) refuse(Errc::kTooLarge);
      return !stopped();
    };
    walk(op.keys, op.query.revision, [&](Item&& stored) {
      return (sees_writes && written_.contains(stored.key)) || offer(std::move(stored));
    });
    const KeyRange range = range_of_span(op.keys);
    auto own = sees_writes ? written_.lower_bound(range.start) : written_.end();
    for (; own != written_.end() && range.contains(own->first); ++own) {
      Item item = item_after(plan_.writes[own->second]);
      if (!count_read(item) || !offer(std::move(item))) return;
    }
    if (!selection.finish(result.items, result.more)) refuse(Errc::kTooLarge);
  }

  /// Plans a put. Nothing else in the transaction writes the key, so the source has its state.
  void put(const RangeOp& op, RangeOpResult& result) {
    const auto stamps = source_.stamps(op.keys.key);
    if (!stamps) return fail(stamps.error());
    const bool exists = stamps->version != 0;
    const bool keeps = op.keep_value || op.keep_lease;
    if (keeps && !exists) return refuse(Errc::kKeyNotFound);
    PlannedWrite write{
        .key = op.keys.key,
        .value = op.value,
        .after = {exists ? stamps->create_revision : revision_, revision_, stamps->version + 1},
        .lease = op.lease};
    const auto take_over = [&](Item&& before) {
      if (op.keep_value) write.value = plan_.texts.emplace_front(before.value);
      if (op.keep_lease) write.lease = before.lease;
      if (op.keep_lease) write.ttl_ms = ttl_ms_of(before.ttl);
      if (op.return_previous) result.items.push_back(std::move(before));
      return true;
    };
    if (keeps || op.return_previous) walk(op.keys, 0, take_over);
    add_write(write);
  }

  /// Plans a removal. Skips keys that the plan writes already: an earlier operation removed them.
  void remove(const RangeOp& op, RangeOpResult& result) {
    std::size_t bytes = answer_bytes_;
    walk(op.keys, 0, [&](Item&& item) {
      if (written_.contains(item.key)) return count_visit(op.keys);
      if (op.return_previous) bytes += answer_bytes_of(item);
      const bool at_a_limit = visits_ == visits_max_ || read_bytes_ > kTxnReadBytesMax / 2 ||
                              bytes > kCommandValueBytesMax;
      result.more = op.partial && result.count != 0 && at_a_limit;
      if (result.more || !count_visit(op.keys)) return false;
      add_write({.key = plan_.texts.emplace_front(item.key)});
      ++result.count;
      if (op.return_previous) result.items.push_back(std::move(item));
      return true;
    });
  }

  void add_write(const PlannedWrite& write) {
    written_.emplace(write.key, plan_.writes.size());
    plan_.writes.push_back(write);
  }

  static Item item_after(const PlannedWrite& write) {
    return {std::string(write.key),
            std::string(write.value),
            write.after.create_revision,
            write.after.mod_revision,
            write.after.version,
            write.lease,
            std::chrono::milliseconds(write.ttl_ms)};
  }

  /// Visits the span as it was at `revision`, or with 0, just before the transaction.
  void walk(const KeySpan& span, Revision revision, const TxnSource::Visitor& visit) {
    if (stopped()) return;
    const auto counted = [&](Item&& item) { return count_read(item) && visit(std::move(item)); };
    if (revision == 0 && span.end.empty()) {
      auto item = source_.item(span.key);
      if (!item) return fail(item.error());
      if (*item) counted(std::move(**item));
      return;
    }
    const KeyRange range = range_of_span(span);
    const auto walked =
        revision == 0 ? source_.walk(range, false, counted) : past_(range, revision, counted);
    if (!walked) fail(walked.error());
  }

  /// count_read() and count_visit() add to the work done, and return false beyond its limits.
  bool count_read(const Item& item) {
    read_bytes_ += item.key.size() + item.value.size();
    if (read_bytes_ > kTxnReadBytesMax) refuse(Errc::kTooLarge);
    return !stopped();
  }
  bool count_visit(const KeySpan& span) {
    if (!span.end.empty() && ++visits_ > visits_max_) refuse(Errc::kTooLarge);
    return !stopped();
  }

  void fail(const boost::system::error_code& error) {
    if (error == EngineError::kCompacted) return refuse(Errc::kCompacted);
    if (error == EngineError::kNotReached) return refuse(Errc::kFutureRevision);
    failure_ = error;
  }
  void refuse(Errc code) { refusal_ = refusal_.value_or(code); }
  [[nodiscard]] bool stopped() const { return refusal_ || failure_; }

  const Revision revision_;
  TxnSource& source_;
  const PastWalk& past_;
  const std::size_t visits_max_;
  TxnPlan plan_;
  std::map<std::string_view, std::size_t> written_;  // each written key's place in the plan
  std::optional<Errc> refusal_;
  boost::system::error_code failure_;
  std::size_t visits_ = 0;
  std::size_t read_bytes_ = 0;
  std::size_t answer_bytes_ = 0;
};

}  // namespace

boost::system::result<TxnPlan> plan_range_txn(const RangeTxn& txn, Revision revision,
                                              TxnSource& source, const PastWalk& past,
                                              std::size_t visits_max) {
  return RangePlanner(revision, source, past, visits_max).plan(txn);
}

}  // namespace cairn::kv
