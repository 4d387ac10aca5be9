#include "kv/command/requests/range_rules.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "kv/command/requests/range_requests.h"
#include "kv/command/requests/wire.h"

namespace cairn::kv {
namespace {

/// The memory limit for decoding lists. It suffices for every valid transaction and answer, so it
/// never affects the result of applying a log entry.
constexpr std::size_t kRangeListMemory = 4 * kCommandOperationsMax * sizeof(RangeOp);

/// Adds `txn`, including its nested transactions, to `size`. `Level` is RangeTxn or RangeOp.
template <class Level>
void add_level_size(const Level& txn, RangeTxnSize& size) {
  const auto bytes_of = [](const auto& one) {
    return one.keys.key.size() + one.keys.end.size() + one.value.size();
  };
  size.conditions += txn.conditions.size();
  for (const RangeCondition& condition : txn.conditions) size.bytes += bytes_of(condition);
  for (const auto* branch : {&txn.then, &txn.otherwise}) {
    for (const RangeOp& op : *branch) {
      ++size.operations;
      size.bytes += bytes_of(op);
      if (op.kind == RangeOp::Kind::kPut) size.bytes_put += bytes_of(op);
      if (op.kind == RangeOp::Kind::kPut || op.kind == RangeOp::Kind::kRemove) ++size.writes;
      add_level_size(op, size);
    }
  }
}

Error beyond_range_limit(Errc code, const char* what, std::size_t most, const char* unit) {
  return {code, std::string(what) + " has more than " + std::to_string(most) + " " + unit};
}

/// Checks the key sizes. A range's bound may be one byte longer, to sort after the longest key.
std::optional<Error> check_span(const KeySpan& span, const RangeLimits& limits) {
  if (span.key.empty()) return Error(Errc::kKeyEmpty, "the key is empty");
  if (std::max(span.key.size(), span.end.size()) <= limits.key_bytes + (span.end.empty() ? 0 : 1))
    return std::nullopt;
  return beyond_range_limit(Errc::kKeyTooLarge, "the key", limits.key_bytes, "bytes");
}

bool has_fitting_fields(const RangeCondition& condition) {
  return condition.field != ItemField::kKey && condition.field <= ItemField::kLease &&
         condition.relation <= Compare::Relation::kGreaterOrEqual &&
         (condition.field == ItemField::kValue ? condition.number == 0 : condition.value.empty());
}

bool has_fitting_fields(const RangeOp& op) {
  const bool of_read = op.query != RangeQuery();
  const bool of_put = !op.value.empty() || op.lease != 0 || op.keep_value || op.keep_lease;
  const bool of_txn = !op.conditions.empty() || !op.then.empty() || !op.otherwise.empty();
  const bool of_write = of_put || op.return_previous || op.partial;
  switch (op.kind) {
    case RangeOp::Kind::kRead:
      return !of_write && !of_txn && op.query.order <= ItemField::kLease;
    case RangeOp::Kind::kPut:
      return !of_read && !of_txn && !op.partial && op.keys.end.empty() &&
             (!op.keep_value || op.value.empty()) && (!op.keep_lease || op.lease == 0);
    case RangeOp::Kind::kRemove:
      return !of_read && !of_put && !of_txn;
    case RangeOp::Kind::kTxn:
      return !of_read && !of_write && op.keys.key.empty() && op.keys.end.empty();
  }
  return false;
}

template <class Member>
std::optional<Error> check_range_member(const Member& member, const RangeLimits& limits) {
  if (!has_fitting_fields(member))
    return Error(Errc::kBadRequest, "a condition or an operation sets a field that it cannot use");
  if (member.value.size() <= limits.value_bytes) return std::nullopt;
  return beyond_range_limit(Errc::kTooLarge, "the value", limits.value_bytes, "bytes");
}

/// The puts and deletes of a branch, each paired with the top-level operation that contains it.
using BranchWrites = std::vector<std::pair<const RangeOp*, const RangeOp*>>;

void gather_writes(const RangeOp& op, const RangeOp& outer, BranchWrites& writes) {
  if (op.kind == RangeOp::Kind::kPut || op.kind == RangeOp::Kind::kRemove)
    writes.emplace_back(&op, &outer);
  for (const auto* branch : {&op.then, &op.otherwise})
    for (const RangeOp& inner : *branch) gather_writes(inner, outer, writes);
}

/// Says whether the branch puts a key twice, or puts and deletes it. Two writes within one nested
/// transaction are checked at that transaction's level instead, as only one of its branches runs.
bool writes_a_key_twice(const std::vector<RangeOp>& branch) {
  if (branch.size() < 2) return false;
  BranchWrites writes;
  for (const RangeOp& op : branch) gather_writes(op, op, writes);
  std::map<std::string_view, const RangeOp*> puts;
  for (const auto& [op, outer] : writes)
    if (op->kind == RangeOp::Kind::kPut && puts.emplace(op->keys.key, outer).first->second != outer)
      return true;
  for (const auto& [op, outer] : writes) {
    if (op->kind != RangeOp::Kind::kRemove) continue;
    const KeyRange range = range_of_span(op->keys);
    for (auto at = puts.lower_bound(range.start); at != puts.end() && range.contains(at->first);
         ++at)
      if (at->second != outer) return true;
  }
  return false;
}

template <class Level>
std::optional<Error> check_txn_level(const Level& txn, const RangeLimits& limits,
                                     std::size_t depth) {
  if (depth > kRangeTxnDepthMax)
    return beyond_range_limit(Errc::kTooLarge, "the transaction", kRangeTxnDepthMax, "levels");
  for (const RangeCondition& condition : txn.conditions) {
    if (auto bad = check_span(condition.keys, limits)) return bad;
    if (auto bad = check_range_member(condition, limits)) return bad;
  }
  for (const auto* branch : {&txn.then, &txn.otherwise}) {
    for (const RangeOp& op : *branch) {
      const bool nests = op.kind == RangeOp::Kind::kTxn;
      if (auto bad = nests ? check_txn_level(op, limits, depth + 1) : check_span(op.keys, limits))
        return bad;
      if (auto bad = check_range_member(op, limits)) return bad;
    }
    if (writes_a_key_twice(*branch))
      return Error(Errc::kDuplicateKey, "a branch puts a key twice, or puts and deletes it");
  }
  return std::nullopt;
}

}  // namespace

KeyRange range_of_span(const KeySpan& span) {
  if (span.end.empty()) return range_of_key(span.key);
  if (span.end.size() == 1 && span.end.front() == '\0') return {span.key, {}};
  return {span.key, std::max(span.key, span.end)};
}

RangeTxnSize measure(const RangeTxn& txn) {
  RangeTxnSize size;
  add_level_size(txn, size);
  return size;
}

std::optional<Error> check_range_read(const RangeRead& read, const RangeLimits& limits) {
  if (read.query.order > ItemField::kLease) return Error(Errc::kBadRequest, "the order is unknown");
  return check_span(read.keys, limits);
}

std::optional<Error> check_range_txn(const RangeTxn& txn, const RangeLimits& limits) {
  const RangeTxnSize size = measure(txn);
  if (txn.eventual && size.writes != 0)
    return Error(Errc::kBadRequest, "a transaction that may write cannot be eventual");
  if (std::max(size.conditions, size.operations) > limits.operations)
    return beyond_range_limit(Errc::kTooLarge, "the transaction", limits.operations,
                              "conditions or operations");
  if (size.conditions + size.operations > 1 && size.bytes > limits.total_bytes)
    return beyond_range_limit(Errc::kTooLarge, "the transaction", limits.total_bytes, "bytes");
  return check_txn_level(txn, limits, 1);
}

Command range_txn_command(const RangeTxn& txn) {
  wire_form::Writer writer(false);
  writer.write(measure(txn).bytes_put != 0);
  writer.write(txn.conditions);
  writer.write(txn.then);
  writer.write(txn.otherwise);
  Command command;
  command.kind = CommandKind::kTable;
  command.table = kItemsTable;
  command.level = kRangeTxnLevel;
  command.record = writer.finish();
  return command;
}

std::optional<RangeTxn> range_txn_of(const Command& command) {
  if (!is_range_txn(command)) return std::nullopt;
  wire_form::Reader reader(command.record, kRangeListMemory);
  bool puts = false;
  RangeTxn txn;
  reader.read(puts);
  reader.read(txn.conditions);
  reader.read(txn.then);
  reader.read(txn.otherwise);
  if (!reader.done() || check_range_txn(txn, {})) return std::nullopt;
  return txn;
}

std::string encode_range_results(const RangeTxnResult& result) {
  wire_form::Writer writer(true);
  writer.write(result.succeeded);
  writer.write(result.results);
  return writer.finish();
}

Result<RangeTxnResult> range_txn_result_of(const Answer& answer) {
  if (answer.error == Errc::kTooLarge)
    return Error(Errc::kTooLarge,
                 "the transaction visits more than 100000 keys (10000 below feature level 6), "
                 "reads more than 64 MiB or answers more than 9 MiB: ask for less");
  if (answer.error) return refusal_of(answer);
  wire_form::Reader reader(answer.record, kRangeListMemory);
  RangeTxnResult result{.revision = answer.revision};
  reader.read(result.succeeded);
  reader.read(result.results);
  if (reader.done()) return result;
  return Error(Errc::kOutcomeUnknown, "the transaction's answer cannot be read",
               Committed::kUnknown);
}

}  // namespace cairn::kv
