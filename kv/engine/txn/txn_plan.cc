#include "kv/engine/txn/txn_plan.h"

#include <charconv>
#include <chrono>
#include <compare>
#include <map>
#include <ranges>
#include <system_error>
#include <utility>

#include "kv/command/codec/lifetime_word.h"
#include "kv/command/codec/limits.h"
#include "kv/command/codec/txn_codec.h"
#include "kv/command/util/overflow.h"

namespace cairn::kv {

bool satisfies(std::strong_ordering order, Compare::Relation relation) {
  switch (relation) {
    case Compare::Relation::kEqual:
      return std::is_eq(order);
    case Compare::Relation::kNotEqual:
      return std::is_neq(order);
    case Compare::Relation::kLess:
      return std::is_lt(order);
    case Compare::Relation::kLessOrEqual:
      return std::is_lteq(order);
    case Compare::Relation::kGreater:
      return std::is_gt(order);
    case Compare::Relation::kGreaterOrEqual:
      return std::is_gteq(order);
  }
  return false;
}

namespace {

/// A claim takes no further job beyond the first of these sizes of the answer. Its first job may go
/// up to the second, which holds the largest item and leaves room for other results.
constexpr std::size_t kClaimedBytesMax = 4U << 20;
constexpr std::size_t kFirstClaimedBytesMax = kAnswerRecordBytesMax - (512U << 10);
constexpr std::size_t kResultItemBytes = 40;  // besides its key and value

KeyStamps stamps_of(const Item& item) {
  return {item.create_revision, item.mod_revision, item.version};
}

bool holds_of_number(const Compare& compare, std::int64_t number) {
  return satisfies(number <=> static_cast<std::int64_t>(compare.number), compare.relation);
}

/// Plans one transaction. After a refusal or a read error, every step returns at once with an
/// arbitrary value, and plan() reports the cause.
class TxnPlanner {
 public:
  TxnPlanner(Revision revision, TxnSource& source) : revision_(revision), source_(source) {}

  boost::system::result<TxnPlan> plan(const TxnBody& txn);

 private:
  bool holds(const Compare& compare);
  bool holds_in(const KeyRange& range, const Compare& compare);
  bool holds_of_item(const Compare& compare, const Item& item);
  /// Refuses the transaction if the value is no decimal 64-bit number.
  std::int64_t number_in(const Item& item);
  /// Returns the item that the write produces, or nullopt for a removal.
  [[nodiscard]] std::optional<Item> item_after(const PlannedWrite& write) const;
  TxnOpResult carry_out(const TxnOp& op);
  /// `stored` is the key's item, which only an operation with `keep_ttl` must supply.
  void put(const TxnOp& op, std::string_view value, const std::optional<Item>& stored,
           TxnOpResult& result);
  void add(const TxnOp& op, TxnOpResult& result);
  void list(const TxnOp& op, TxnOpResult& result);
  /// `own` has the branch's writes in the list's range, in the list's order.
  void merge_list(const TxnOp& op, auto own, TxnOpResult& result);
  void remove_prefix(const TxnOp& op, TxnOpResult& result);
  void claim(const TxnOp& op, TxnOpResult& result);
  [[nodiscard]] bool is_free(std::string_view job, std::string_view claim);

  KeyStamps stamps(std::string_view key);
  std::optional<Item> stored_item(std::string_view key);
  void walk(const KeyRange& range, const TxnSource::Visitor& visit, bool reverse = false);
  /// count_read() and count_visit() add to the work done, and return false beyond its limits.
  bool count_read(const Item& item);
  bool count_visit();
  /// Maps the keys that the branch has written so far to their places in the plan.
  const std::map<std::string_view, std::size_t>& written();

  void refuse(Errc code) { refusal_ = code; }
  [[nodiscard]] bool stopped() const { return refusal_ || failure_; }
  boost::system::result<TxnPlan> stop_at(std::string_view part) const;

  const Revision revision_;
  TxnSource& source_;
  TxnPlan plan_;
  std::size_t member_ = 0;  // the index of the condition or operation at hand
  std::optional<Errc> refusal_;
  boost::system::error_code failure_;
  std::size_t visits_ = 0;
  std::size_t read_bytes_ = 0;
  std::map<std::string_view, std::size_t> written_;
  std::size_t indexed_ = 0;  // the number of writes in `written_`, which reads fill lazily
};

boost::system::result<TxnPlan> TxnPlanner::plan(const TxnBody& txn) {
  bool succeeded = true;
  for (member_ = 0; succeeded && member_ < txn.conditions.size(); ++member_) {
    source_.begin_member(member_);
    succeeded = holds(txn.conditions[member_]);
    if (stopped()) return stop_at("if");
  }
  const std::vector<TxnOp>& branch = succeeded ? txn.then : txn.otherwise;
  plan_.writes.reserve(branch.size());
  plan_.answer.revision = revision_;
  plan_.answer.record = begin_results(succeeded);
  if (succeeded && !txn.result.empty()) plan_.answer.set_txn_result(txn.result);
  const std::size_t members_before = txn.conditions.size() + (succeeded ? 0 : txn.then.size());
  for (member_ = 0; member_ < branch.size(); ++member_) {
    source_.begin_member(members_before + member_);
    append_result(plan_.answer.record, carry_out(branch[member_]));
    if (plan_.answer.record.size() > kAnswerRecordBytesMax) refuse(Errc::kTooLarge);
    if (stopped()) return stop_at(succeeded ? "then" : "else");
  }
  return std::move(plan_);
}

boost::system::result<TxnPlan> TxnPlanner::stop_at(std::string_view part) const {
  if (failure_) return failure_;
  TxnPlan refused;
  refused.answer.error = refusal_;
  refused.answer.member = member_name(part, member_);
  return refused;
}

bool TxnPlanner::holds(const Compare& compare) {
  if (compare.scope == Compare::Scope::kPrefix)
    return holds_in(range_of_prefix(compare.key), compare);
  if (compare.scope == Compare::Scope::kRange) return holds_in({compare.key, compare.end}, compare);
  if (!reads_value(compare)) return holds_of(compare, stamps(compare.key));
  if (const std::optional<Item> item = stored_item(compare.key))
    return holds_of_item(compare, *item);
  if (compare.field == Compare::Field::kValueAsNumber) return holds_of_number(compare, 0);
  return compare.relation == Compare::Relation::kNotEqual;
}

bool TxnPlanner::holds_of_item(const Compare& compare, const Item& item) {
  if (compare.field == Compare::Field::kValueAsNumber)
    return holds_of_number(compare, number_in(item));
  if (compare.field != Compare::Field::kValue) return holds_of(compare, stamps_of(item));
  return satisfies(item.value <=> compare.value, compare.relation);
}

std::int64_t TxnPlanner::number_in(const Item& item) {
  std::int64_t number = 0;
  const char* const end = item.value.data() + item.value.size();
  const auto parsed = std::from_chars(item.value.data(), end, number);
  if (parsed.ec != std::errc() || parsed.ptr != end) refuse(Errc::kNotANumber);
  return number;
}

std::optional<Item> TxnPlanner::item_after(const PlannedWrite& write) const {
  if (write.after.version == 0) return std::nullopt;
  return Item{.key = std::string(write.key),
              .value = std::string(write.value),
              .create_revision = write.after.create_revision,
              .mod_revision = write.after.mod_revision,
              .version = write.after.version,
              .lease = write.lease,
              .ttl = std::chrono::milliseconds(source_.keeps_ttls() ? write.ttl_ms : 0)};
}

/// Evaluates a condition over a range, and stops reading as soon as the outcome is certain.
bool TxnPlanner::holds_in(const KeyRange& range, const Compare& compare) {
  if (compare.field == Compare::Field::kCount) {
    std::uint64_t count = 0;
    walk(range, [&](Item&& /*item*/) { return ++count <= compare.number && count_visit(); });
    return satisfies(count <=> compare.number, compare.relation);
  }
  bool all = true;
  walk(range, [&](Item&& item) {
    all = holds_of_item(compare, item);
    return count_visit() && all;
  });
  return all;
}

/// Plans one operation. A branch writes each key at most once, so the source has a written key's
/// present state.
TxnOpResult TxnPlanner::carry_out(const TxnOp& op) {
  TxnOpResult result{.kind = op.kind};
  switch (op.kind) {
    case TxnOp::Kind::kPut:
      if (op.return_previous || op.keep_ttl) result.item = stored_item(op.key);
      put(op, op.value, result.item, result);
      if (!op.return_previous) result.item.reset();
      break;
    case TxnOp::Kind::kRemove:
      if (op.return_previous) result.item = stored_item(op.key);
      result.deleted = stamps(op.key).version != 0 ? 1 : 0;
      if (result.deleted != 0) plan_.writes.push_back({op.key});
      break;
    case TxnOp::Kind::kGet: {
      const auto own = written().find(op.key);
      result.item =
          own != written_.end() ? item_after(plan_.writes[own->second]) : stored_item(op.key);
      break;
    }
    case TxnOp::Kind::kList:
      list(op, result);
      break;
    case TxnOp::Kind::kAdd:
      add(op, result);
      break;
    case TxnOp::Kind::kRemovePrefix:
      remove_prefix(op, result);
      break;
    case TxnOp::Kind::kClaim:
      claim(op, result);
      break;
  }
  return result;
}

void TxnPlanner::put(const TxnOp& op, std::string_view value, const std::optional<Item>& stored,
                     TxnOpResult& result) {
  const bool keeps = op.keep_ttl && stored && lifetime_word(*stored) != 0;
  PlannedWrite write{.key = op.key,
                     .value = value,
                     .lease = keeps ? stored->lease : op.lease,
                     .ttl_ms = ttl_ms_of(keeps ? Ttl(stored->ttl) : op.ttl),
                     .keeps_lifetime = keeps};
  const KeyStamps before = stored ? stamps_of(*stored) : stamps(op.key);
  write.after = {before.version != 0 ? before.create_revision : revision_, revision_,
                 before.version + 1};
  write.operation = member_;
  result.version = write.after.version;
  plan_.writes.push_back(write);
}

void TxnPlanner::add(const TxnOp& op, TxnOpResult& result) {
  const std::optional<Item> item = stored_item(op.key);
  const std::int64_t number = item ? number_in(*item) : 0;
  if (stopped()) return;
  if (add_overflows(number, op.by, result.number)) return refuse(Errc::kOutOfRange);
  put(op, plan_.texts.emplace_front(std::to_string(result.number)), item, result);
}

/// Merges the stored items with the writes of the branch so far.
void TxnPlanner::merge_list(const TxnOp& op, auto own, TxnOpResult& result) {
  std::size_t bytes = plan_.answer.record.size();
  const auto take = [&](Item&& item) {
    result.more = result.items.size() == op.limit;
    if (result.more || !count_visit()) return false;
    bytes += item.key.size() + item.value.size();
    if (bytes > kAnswerRecordBytesMax) refuse(Errc::kTooLarge);
    result.items.push_back(std::move(item));
    return !stopped();
  };
  auto next = own.begin();
  const auto take_own_up_to = [&](const std::string* last) {
    for (; next != own.end(); ++next) {
      if (last != nullptr && (op.reverse ? *last > next->first : next->first > *last)) break;
      std::optional<Item> item = item_after(plan_.writes[next->second]);
      if (item && !take(std::move(*item))) return false;
    }
    return true;
  };
  const auto take_stored = [&](Item&& stored) {
    if (!take_own_up_to(&stored.key)) return false;
    return written_.contains(stored.key) ? count_visit() : take(std::move(stored));
  };
  walk(range_of(op), take_stored, op.reverse);
  if (!result.more && !stopped()) take_own_up_to(nullptr);
}

void TxnPlanner::list(const TxnOp& op, TxnOpResult& result) {
  const KeyRange range = range_of(op);
  if (range.empty()) return;
  const auto& all = written();
  const std::ranges::subrange own(all.lower_bound(range.start),
                                  range.end.empty() ? all.end() : all.lower_bound(range.end));
  op.reverse ? merge_list(op, own | std::views::reverse, result) : merge_list(op, own, result);
}

/// No job may stop the queue, so a claim ends at its limits with what it has, and is never refused.
void TxnPlanner::claim(const TxnOp& op, TxnOpResult& result) {
  const KeyRange range = range_of(op);
  if (range.empty()) return;
  std::size_t visits = 0, bytes = plan_.answer.record.size();
  std::string claim = op.under;
  const auto stop_before = [&result](std::string_view job) {
    result.next = job;
    return false;
  };
  const auto walked = source_.walk_keys(range, [&](std::string_view job) {
    if (++visits > kTxnVisitsMax) return stop_before(job);
    claim.replace(op.under.size(), std::string::npos, job.substr(op.key.size()));
    if (!is_free(job, claim)) return !stopped();
    auto found = source_.item(job);
    if (!found) failure_ = found.error();
    if (!found || !*found) return !stopped();
    bytes += job.size() + claim.size() + (*found)->value.size() + kResultItemBytes;
    if (bytes > (result.items.empty() ? kFirstClaimedBytesMax : kClaimedBytesMax))
      return stop_before(job);
    plan_.writes.push_back({.key = plan_.texts.emplace_front(claim),
                            .after = {revision_, revision_, 1},
                            .lease = op.lease,
                            .ttl_ms = ttl_ms_of(op.ttl),
                            .operation = member_});
    result.items.push_back(std::move(**found));
    return result.items.size() < op.limit;
  });
  if (!walked) failure_ = walked.error();
}

bool TxnPlanner::is_free(std::string_view job, std::string_view claim) {
  return claim.size() <= kCommandKeyBytesMax && stamps(claim).version == 0 && !stopped() &&
         !written().contains(job) && !written().contains(claim);
}

void TxnPlanner::remove_prefix(const TxnOp& op, TxnOpResult& result) {
  walk(range_of_prefix(op.key), [&](Item&& item) {
    if (!count_visit()) return false;
    plan_.writes.push_back({plan_.texts.emplace_front(std::move(item.key))});
    ++result.deleted;
    return true;
  });
}

KeyStamps TxnPlanner::stamps(std::string_view key) {
  if (stopped()) return {};
  const auto found = source_.stamps(key);
  if (!found) failure_ = found.error();
  return found ? *found : KeyStamps();
}

std::optional<Item> TxnPlanner::stored_item(std::string_view key) {
  auto found = source_.item(key);
  if (!found) failure_ = found.error();
  if (!found || !*found || !count_read(**found)) return std::nullopt;
  return std::move(*found);
}

void TxnPlanner::walk(const KeyRange& range, const TxnSource::Visitor& visit, bool reverse) {
  if (range.empty()) return;
  const auto walked = source_.walk(
      range, reverse, [&](Item&& item) { return count_read(item) && visit(std::move(item)); });
  if (!walked) failure_ = walked.error();
}

bool TxnPlanner::count_read(const Item& item) {
  read_bytes_ += item.key.size() + item.value.size();
  if (read_bytes_ > kTxnReadBytesMax) refuse(Errc::kTooLarge);
  return !stopped();
}

bool TxnPlanner::count_visit() {
  if (++visits_ > kTxnVisitsMax) refuse(Errc::kTooLarge);
  return !stopped();
}

const std::map<std::string_view, std::size_t>& TxnPlanner::written() {
  for (; indexed_ < plan_.writes.size(); ++indexed_)
    written_[plan_.writes[indexed_].key] = indexed_;
  return written_;
}

}  // namespace

bool holds_of(const Compare& compare, const KeyStamps& stamps) {
  std::uint64_t number = stamps.version != 0 ? 1 : 0;
  if (compare.field == Compare::Field::kVersion) number = stamps.version;
  if (compare.field == Compare::Field::kModRevision) number = stamps.mod_revision;
  if (compare.field == Compare::Field::kCreateRevision) number = stamps.create_revision;
  return satisfies(number <=> compare.number, compare.relation);
}

boost::system::result<TxnPlan> plan_txn(const TxnBody& txn, Revision revision, TxnSource& source) {
  return TxnPlanner(revision, source).plan(txn);
}

}  // namespace cairn::kv
