#include "kv/command/codec/footprint.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kv/command/codec/limits.h"
#include "kv/command/codec/txn_codec.h"

namespace cairn::kv {
namespace {

using KeyUseVisitor = std::function<void(const KeyUse&)>;

/// The limit that stands for a whole range: a walk that goes beyond kTxnVisitsMax keys is refused.
constexpr std::uint32_t kWholeRange = kTxnVisitsMax + 1;
constexpr std::size_t kLongestSumBytes = 20;

std::uint32_t keys_needed(std::uint64_t wanted) {
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(wanted, kTxnVisitsMax) + 1);
}

/// Returns how much of a value a condition reads. One byte more than the operand settles a
/// comparison.
std::uint32_t value_bytes_needed(const Compare& compare) {
  if (compare.field == Compare::Field::kValue)
    return static_cast<std::uint32_t>(compare.value.size() + 1);
  return reads_value(compare) ? kWholeValue : 0;
}

void visit_condition(const Compare& compare, const KeyUseVisitor& visit) {
  KeyUse use{.key = compare.key, .read_bytes = value_bytes_needed(compare)};
  if (compare.scope == Compare::Scope::kKey) return visit(use);
  const KeyRange range = range_of(compare);
  use.range = &range;
  use.limit = compare.field == Compare::Field::kCount ? keys_needed(compare.number) : kWholeRange;
  visit(use);
}

void visit_claim(const TxnOp& claim, TxnPart part, const KeyUseVisitor& visit) {
  const KeyRange jobs = range_of(claim), claims = range_of_prefix(claim.under);
  visit({.range = &jobs, .limit = kWholeRange, .read_bytes = kWholeValue, .part = part});
  visit(
      {.range = &claims, .limit = kWholeRange, .writes = true, .lease = claim.lease, .part = part});
}

void visit_branch(const std::vector<TxnOp>& operations, TxnPart part, const KeyUseVisitor& visit) {
  using Kind = TxnOp::Kind;
  std::uint64_t hidden = 0;  // keys that the branch has removed, which a list must skip
  for (const TxnOp& op : operations) {
    if (is_claim(op)) {
      visit_claim(op, part, visit);
      continue;
    }
    const bool reads = only_reads(op) || op.kind == Kind::kAdd || op.return_previous || op.keep_ttl;
    KeyUse use{.key = op.key,
               .read_bytes = reads ? kWholeValue : 0,
               .writes = !only_reads(op),
               .puts = op.kind == Kind::kPut || op.kind == Kind::kAdd,
               .value_bytes = op.kind == Kind::kAdd ? kLongestSumBytes : op.value.size(),
               .lease = op.lease,
               .part = part,
               .reverse = op.reverse};
    KeyRange range;
    if (has_prefix(op)) {
      range = range_of(op);
      use.range = &range;
      use.limit = op.kind == Kind::kList ? keys_needed(op.limit + hidden) : kWholeRange;
    }
    if (use.writes && !use.puts) hidden += has_prefix(op) ? kWholeRange : 1;
    visit(use);
  }
}

}  // namespace

std::optional<std::string_view> deciding_key_of(const Command& command) {
  if (command.kind == CommandKind::kTxn) return first_key_of(command.txn);
  if (command.operations.empty()) return std::nullopt;
  return command.operations.front().key;
}

void for_each_key_use(const Command& command, const KeyUseVisitor& visit) {
  if (command.kind == CommandKind::kRemovePrefix) {
    const KeyRange range =
        range_of_prefix(command.prefix, command.bounds.start, command.bounds.end);
    return visit({.range = &range, .limit = kWholeRange, .writes = true});
  }
  for (const Operation& operation : command.operations)
    visit({.key = operation.key,
           .writes = true,
           .puts = operation.kind == Operation::Kind::kPut,
           .value_bytes = operation.value_bytes().size(),
           .lease = operation.lease});
  for (const auto& required : command.requirements) visit({.key = required.key});
  for (const Compare& compare : command.txn.conditions) visit_condition(compare, visit);
  visit_branch(command.txn.then, TxnPart::kThen, visit);
  visit_branch(command.txn.otherwise, TxnPart::kOtherwise, visit);
}

std::set<LeaseId> leases_of(const Command& command) {
  std::set<LeaseId> leases;
  for_each_key_use(command, [&leases](const KeyUse& use) {
    if (use.lease != 0) leases.insert(use.lease);
  });
  return leases;
}

KeyRange range_of(const Compare& compare) {
  if (compare.scope == Compare::Scope::kKey) return range_of_key(compare.key);
  if (compare.scope == Compare::Scope::kPrefix) return range_of_prefix(compare.key);
  return {compare.key, compare.end};
}

Footprint footprint_of(const Command& command) {
  std::vector<KeyRange> all, written;
  all.reserve(command.operations.size() + command.requirements.size() + command.txn.members());
  written.reserve(command.operations.size() + command.txn.then.size());
  for_each_key_use(command, [&](const KeyUse& use) {
    all.push_back(use.range != nullptr ? *use.range : range_of_key(use.key));
    if (use.writes) written.push_back(all.back());
  });
  return {KeySet(std::move(all)), KeySet(std::move(written))};
}

Footprint footprint_of(const Prepare& prepare) {
  std::vector<KeyRange> all;
  all.reserve(prepare.reads.size());
  for (const WantedRead& read : prepare.reads)
    all.push_back(read.limit == 0 ? range_of_key(read.range.start) : read.range);
  return {KeySet(std::move(all)), KeySet(prepare.written)};
}

}  // namespace cairn::kv
