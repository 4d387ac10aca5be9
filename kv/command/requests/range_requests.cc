#include "kv/command/requests/range_requests.h"

#include <algorithm>

namespace cairn::kv {
namespace {

bool add_span_need(Need::Right right, const KeySpan& span, NeedList& list) {
  if (span.end.empty()) return list.add(right, NeedList::kKey, span.key);
  const KeyRange range = range_of_span(span);
  return list.add(right, NeedList::kRange, range.start, range.end);
}

bool list_range_condition_needs(const RangeCondition& condition, NeedList& list) {
  return add_span_need(NeedList::kRead, condition.keys, list);
}

bool list_range_op_needs(const RangeOp& op, NeedList& list) {
  if (op.lease != 0 || op.keep_lease) add_span_need(NeedList::kLease, op.keys, list);
  if (op.return_previous) add_span_need(NeedList::kRead, op.keys, list);
  const auto of_inner = [&list](const RangeOp& inner) { return list_range_op_needs(inner, list); };
  switch (op.kind) {
    case RangeOp::Kind::kRead:
      return add_span_need(NeedList::kRead, op.keys, list);
    case RangeOp::Kind::kPut:
    case RangeOp::Kind::kRemove:
      return add_span_need(NeedList::kWrite, op.keys, list);
    case RangeOp::Kind::kTxn:
      for (const RangeCondition& one : op.conditions) list_range_condition_needs(one, list);
      return std::ranges::all_of(op.then, of_inner) && std::ranges::all_of(op.otherwise, of_inner);
  }
  return false;
}

AuditFields& audit_span(const KeySpan& span, AuditFields& fields) {
  if (span.end.empty()) return fields.text("key", span.key);
  const KeyRange range = range_of_span(span);
  return fields.range({}, range.start, range.end);
}

/// Audits one operation. Both branches of a nested transaction get lines, marked as conditional,
/// because the record learns only which outermost branch ran.
void audit_range_op(const RangeOp& op, AuditAct::Branch branch, bool nested, AuditRecord& record) {
  if (op.kind == RangeOp::Kind::kTxn) {
    for (const RangeCondition& one : op.conditions)
      audit_span(one.keys, record.act("compare", branch));
    for (const auto* inner : {&op.then, &op.otherwise})
      for (const RangeOp& one : *inner) audit_range_op(one, branch, true, record);
    return;
  }
  constexpr std::array kOfKey{"get", "put", "delete"}, kOfRange{"list", "put", "delete_range"};
  if (op.kind != RangeOp::Kind::kRead) record.reads_only = false;
  AuditFields& fields =
      record.act(action_name(op.kind, op.keys.end.empty() ? kOfKey : kOfRange), branch);
  audit_span(op.keys, fields)
      .text("branch", branch == AuditAct::Branch::kThen ? "then" : "otherwise");
  if (nested) fields.flag("conditional", true);
  if (op.lease != 0) fields.id("lease", op.lease);
  if (op.return_previous) fields.flag("previous", true);
}

std::uint64_t carried_by_results(const std::vector<RangeOpResult>& results) {
  std::uint64_t sum = 0;
  for (const RangeOpResult& one : results)
    sum += carried_by(one.items) + carried_by_results(one.results);
  return sum;
}

}  // namespace

bool RequestTraits<RangeRead>::needs(const Asked& x, NeedList& list) {
  return add_span_need(NeedList::kRead, x.keys, list);
}

void RequestTraits<RangeRead>::audit(const Asked& x, AuditRecord& record) {
  audit_span(x.keys, record.read(x.keys.end.empty() ? "get" : "list"));
}

std::uint64_t RequestTraits<RangeTxn>::reply_bytes(const Asked::Reply& reply) {
  return carried_by_results(reply.results);
}

bool RequestTraits<RangeTxn>::needs(const Asked& x, NeedList& list) {
  return list.each("if", x.conditions, list_range_condition_needs) &&
         list.each("then", x.then, list_range_op_needs) &&
         list.each("else", x.otherwise, list_range_op_needs);
}

void RequestTraits<RangeTxn>::audit(const Asked& x, AuditRecord& record) {
  record.is_txn = true;
  record.read("txn");
  for (const RangeCondition& one : x.conditions) audit_span(one.keys, record.act("compare"));
  for (const RangeOp& op : x.then) audit_range_op(op, AuditAct::Branch::kThen, false, record);
  for (const RangeOp& op : x.otherwise)
    audit_range_op(op, AuditAct::Branch::kOtherwise, false, record);
}

}  // namespace cairn::kv
