#include "kv/engine/txn/txn_apply.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kv/command/codec/txn_codec.h"
#include "kv/engine/core/groups.h"
#include "kv/engine/core/item_store.h"
#include "kv/engine/core/quota_check.h"
#include "kv/engine/leases/leases.h"
#include "kv/engine/txn/txn_plan.h"

namespace cairn::kv {
namespace {

/// An item counts as a fixed size besides its texts: a simulated run must not depend on a sizeof.
constexpr std::size_t kWalkedBytesMax = 4096, kWalkedItemBytes = 128;

KeyStamps stamps_in(const MetadataTable::Entry& entry) {
  if (!entry.present()) return {};
  return {entry.create_revision, entry.mod_revision, entry.version};
}

/// Predicts from cached metadata whether the conditions will hold, or returns nullopt. No table
/// changes an item in a transaction's entry before the transaction is planned.
std::optional<bool> foresee(const TxnBody& txn, const Group& group, ItemStore& items) {
  for (const Compare& compare : txn.conditions) {
    if (compare.scope != Compare::Scope::kKey || reads_value(compare)) return std::nullopt;
    const MetadataTable::Entry* const known = items.peek(group, compare.key);
    if (known == nullptr) return std::nullopt;
    if (!holds_of(compare, stamps_in(*known))) return false;
  }
  return true;
}

}  // namespace

EngineResult<MetadataTable::Entry*> AppliedItems::look_up(std::string_view key) {
  for (std::size_t i = 0; i < remembered_; ++i)
    if (first_keys_[i].first == key) return first_keys_[i].second;
  const auto known = entry_.items.look_up(entry_.group, key);
  if (known && remembered_ < first_keys_.size())
    first_keys_[remembered_++] = {std::string(key), *known};
  return known;
}

EngineResult<KeyStamps> AppliedItems::stamps(std::string_view key) {
  const auto known = look_up(key);
  if (!known) return known.error();
  return stamps_in(**known);
}

EngineResult<std::optional<Item>> AppliedItems::item(std::string_view key) {
  const auto known = look_up(key);
  if (!known) return known.error();
  if (!(*known)->present()) return std::optional<Item>();
  auto read = entry_.items.read_item(entry_.group, key);
  if (!read) return read.error();
  if (auto done = count_down_ttl(entry_, *read); !done) return done.error();
  return std::optional<Item>(std::move(*read));
}

EngineResult<void> AppliedItems::walk(const KeyRange& range, bool reverse, const Visitor& visit) {
  if (auto last = std::exchange(walked_, {}); last && last->range == range && !reverse) {
    for (Item& item : last->items)
      if (!visit(std::move(item))) break;
    return {};
  }
  std::vector<Item> items;
  std::size_t bytes = 0;
  Cursor cursor(entry_.database, entry_.group.current_prefix, nullptr, true,
                Cursor::Begin::kNowhere);
  for (cursor.seek_range(range, reverse); cursor.valid() && range.contains(cursor.key());
       cursor.next()) {
    if (!entry_.group.owns(cursor.key())) continue;
    std::optional<Item> found = to_item(cursor.key(), std::string(cursor.value()));
    if (!found) return entry_.database.corrupt();
    if (auto done = count_down_ttl(entry_, *found); !done) return done;
    bytes += kWalkedItemBytes + found->key.size() + found->value.size();
    if (bytes <= kWalkedBytesMax) items.push_back(*found);
    if (!visit(std::move(*found))) return cursor.status();
  }
  if (bytes <= kWalkedBytesMax && cursor.passed() && !reverse) walked_ = {range, std::move(items)};
  return cursor.status();
}

EngineResult<void> AppliedItems::walk_keys(const KeyRange& range, const KeyVisitor& visit) {
  Cursor cursor(entry_.database, entry_.group.current_prefix, nullptr, true,
                Cursor::Begin::kNowhere);
  cursor.leave_values_in_files();
  for (cursor.seek_range(range); cursor.valid() && range.contains(cursor.key()); cursor.next())
    if (entry_.group.owns(cursor.key()) && !visit(cursor.key())) break;
  return cursor.status();
}

bool AppliedItems::keeps_ttls() const {
  return items_keep_ttls(entry_);
}

bool txn_reads_batch(const TxnBody& txn, const Group& group, ItemStore& items) {
  const auto condition_reads = [&](const Compare& compare) {
    if (compare.scope != Compare::Scope::kKey) return true;
    return reads_value(compare) && items.maybe_unwritten(group, compare.key);
  };
  const auto operation_reads = [&](const TxnOp& op) {
    if (has_prefix(op)) return true;
    const bool needs_value = op.kind == TxnOp::Kind::kGet || op.kind == TxnOp::Kind::kAdd ||
                             op.return_previous || op.keep_ttl;
    return needs_value && items.maybe_unwritten(group, op.key);
  };
  if (std::ranges::any_of(txn.conditions, condition_reads)) return true;
  const bool then_reads = std::ranges::any_of(txn.then, operation_reads);
  const bool else_reads = std::ranges::any_of(txn.otherwise, operation_reads);
  if (then_reads == else_reads) return then_reads;
  // Only one branch depends on the unwritten batch, typically an `else` that gets the keys of the
  // conditions. Have the batch written first only if that branch may be taken.
  return foresee(txn, group, items).value_or(then_reads) == then_reads;
}

EngineResult<Answer> apply_txn(Applying& entry) {
  AppliedItems items(entry);
  EngineResult<TxnPlan> plan = plan_txn(entry.command.txn, entry.revision, items);
  if (!plan) return plan.error();
  return apply_plan(entry, items, std::move(*plan));
}

std::vector<IntendedWrite> intended_writes(const TxnPlan& plan) {
  std::vector<IntendedWrite> writes;
  writes.reserve(plan.writes.size());
  for (const PlannedWrite& write : plan.writes)
    writes.push_back({write.key, write.value.size(), write.after.version == 0});
  return writes;
}

EngineResult<Answer> apply_plan(Applying& entry, AppliedItems& items, TxnPlan&& plan) {
  for (const PlannedWrite& write : plan.writes) {
    // Skip a lease that the key keeps: if that lease has ended, it will still remove the key.
    if (write.lease == 0 || write.keeps_lifetime) continue;
    const auto refusal = check_lease(entry, write.lease);
    if (!refusal) return refusal.error();
    if (!*refusal) continue;
    Answer refused = refused_with(**refusal);
    refused.member = member_name(txn_succeeded(plan.answer) ? "then" : "else", write.operation);
    return refused;
  }
  if (QuotaCheck* const quotas = entry.group.quota_check) {
    auto refusal = quotas->refusal(entry, intended_writes(plan));
    if (!refusal) return refusal.error();
    if (*refusal) return std::move(**refusal);
  }
  for (const PlannedWrite& write : plan.writes) {
    const auto known = items.look_up(write.key);
    if (!known) return known.error();
    if (write.after.version != 0) {
      const auto put = put_item(entry, write.key, write.value,
                                {write.lease, write.ttl_ms, write.keeps_lifetime}, **known);
      if (!put) return put.error();
    } else if ((*known)->present()) {
      entry.items.remove(entry.group, entry.revision, write.key, **known);
    }
  }
  return std::move(plan.answer);
}

}  // namespace cairn::kv
