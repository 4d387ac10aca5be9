#include "kv/sim/oracles/txn_model.h"

#include <algorithm>
#include <charconv>
#include <compare>

#include "kv/command/util/overflow.h"

namespace cairn::kv::sim {

namespace {

bool relation_holds(Compare::Relation relation, std::strong_ordering order) {
  using enum Compare::Relation;
  if (std::is_eq(order))
    return relation == kEqual || relation == kLessOrEqual || relation == kGreaterOrEqual;
  if (std::is_lt(order))
    return relation == kNotEqual || relation == kLess || relation == kLessOrEqual;
  return relation == kNotEqual || relation == kGreater || relation == kGreaterOrEqual;
}

std::optional<std::int64_t> decimal_in(const std::string& value) {
  std::int64_t number = 0;
  const char* const end = value.data() + value.size();
  const auto [stop, error] = std::from_chars(value.data(), end, number);
  return error == std::errc() && stop == end ? std::optional(number) : std::nullopt;
}

/// Compares each value as a number. Returns nullopt if a non-number comes before any mismatch.
std::optional<bool> holds_for_numbers(const Compare& compare, const std::vector<Item>& scope) {
  for (const Item& item : scope) {
    const std::optional<std::int64_t> number = decimal_in(item.value);
    if (!number) return std::nullopt;
    if (!relation_holds(compare.relation, *number <=> static_cast<std::int64_t>(compare.number)))
      return false;
  }
  return true;
}

bool holds_for_item(const Compare& compare, const Item& item) {
  using enum Compare::Field;
  if (compare.field == kValue)
    return relation_holds(compare.relation, item.value <=> compare.value);
  const std::uint64_t number = compare.field == kVersion       ? item.version
                               : compare.field == kModRevision ? item.mod_revision
                                                               : item.create_revision;
  return relation_holds(compare.relation, number <=> compare.number);
}

bool is_in_scope(const Compare& compare, const std::string& key) {
  if (compare.scope == Compare::Scope::kKey) return key == compare.key;
  if (compare.scope == Compare::Scope::kPrefix) return key.starts_with(compare.key);
  return key >= compare.key && (compare.end.empty() || key < compare.end);
}

std::optional<bool> holds_for_state(const Compare& compare, const Items& items) {
  std::vector<Item> scope;
  for (const auto& [key, item] : items)
    if (is_in_scope(compare, key)) scope.push_back(item);
  if (compare.field == Compare::Field::kCount)
    return relation_holds(compare.relation, std::uint64_t{scope.size()} <=> compare.number);
  if (compare.field == Compare::Field::kValueAsNumber) {
    if (scope.empty() && compare.scope == Compare::Scope::kKey) scope.push_back({.value = "0"});
    return holds_for_numbers(compare, scope);
  }
  if (scope.empty() && compare.scope == Compare::Scope::kKey) {
    if (compare.field != Compare::Field::kValue) return holds_for_item(compare, Item{});
    return compare.relation == Compare::Relation::kNotEqual;
  }
  return std::ranges::all_of(scope,
                             [&](const Item& item) { return holds_for_item(compare, item); });
}

/// Carries out the operations of one branch on its own copy of the state.
class TxnBranch {
 public:
  TxnBranch(Items& items, TxnEffect& effect) : items_(items), effect_(effect) {}

  void run(const TxnOp& op) {
    TxnOpResult& result = effect_.result.results.emplace_back();
    result.kind = op.kind;
    const Item* const before = find(op.key);
    if (before && (op.return_previous || op.kind == TxnOp::Kind::kGet)) result.item = *before;
    switch (op.kind) {
      case TxnOp::Kind::kGet:
        return;
      case TxnOp::Kind::kPut:
        return put(op, op.value, result);
      case TxnOp::Kind::kAdd:
        return add(op, result);
      case TxnOp::Kind::kRemove:
        return remove(op.key, result);
      case TxnOp::Kind::kRemovePrefix:
        for (const Item& item : below(op)) remove(item.key, result);
        return;
      case TxnOp::Kind::kList:
        result.items = below(op);
        if (op.reverse) std::ranges::reverse(result.items);
        result.more = result.items.size() > op.limit;
        if (result.more) result.items.resize(op.limit);
        return;
      case TxnOp::Kind::kClaim:
        return claim(op, result);
    }
  }

 private:
  [[nodiscard]] const Item* find(const std::string& key) const {
    const auto at = items_.find(key);
    return at == items_.end() ? nullptr : &at->second;
  }

  [[nodiscard]] std::vector<Item> below(const TxnOp& op) const {
    std::vector<Item> found;
    for (const auto& [key, item] : items_)
      if (key.starts_with(op.key) && key >= op.start && (op.end.empty() || key < op.end))
        found.push_back(item);
    return found;
  }

  void put(const TxnOp& op, const std::string& value, TxnOpResult& result) {
    const Item item =
        item_after_put(find(op.key), op.key, value, effect_.result.revision, op.lease, op.keep_ttl);
    result.version = item.version;
    result.created = item.version == 1;
    items_[op.key] = item;
    effect_.writes.emplace_back(op.key, item);
  }

  void add(const TxnOp& op, TxnOpResult& result) {
    const Item* const before = find(op.key);
    const std::optional<std::int64_t> number = decimal_in(before != nullptr ? before->value : "0");
    if (!number)
      effect_.error = Errc::kNotANumber;
    else if (add_overflows(*number, op.by, result.number))
      effect_.error = Errc::kOutOfRange;
    put(op, std::to_string(result.number), result);
  }

  /// No simulated queue comes near the limits of visited keys and of bytes.
  void claim(const TxnOp& op, TxnOpResult& result) {
    const auto was_written = [this](const std::string& key) {
      return std::ranges::any_of(effect_.writes, [&](const auto& one) { return one.first == key; });
    };
    for (const Item& job : below(op)) {
      const std::string key = op.under + job.key.substr(op.key.size());
      if (result.items.size() == op.limit) return;
      if (items_.contains(key) || was_written(key) || was_written(job.key)) continue;
      items_[key] = item_after_put(nullptr, key, "", effect_.result.revision, op.lease);
      effect_.writes.emplace_back(key, items_[key]);
      result.items.push_back(job);
    }
  }

  void remove(const std::string& key, TxnOpResult& result) {
    if (items_.erase(key) == 0) return;
    ++result.deleted;
    effect_.writes.emplace_back(key, std::nullopt);
  }

  Items& items_;
  TxnEffect& effect_;
};

}  // namespace

TxnEffect effect_of(const Txn& txn, Items items, Revision revision) {
  TxnEffect effect;
  effect.result.revision = revision;
  effect.result.succeeded = true;
  for (const Compare& compare : txn.conditions) {
    const std::optional<bool> holds = holds_for_state(compare, items);
    if (!holds) return {Errc::kNotANumber, {}, {}};
    effect.result.succeeded = *holds;
    if (!*holds) break;
  }
  TxnBranch branch(items, effect);
  for (const TxnOp& op : effect.result.succeeded ? txn.then : txn.otherwise) {
    branch.run(op);
    if (effect.error) return {effect.error, {}, {}};
  }
  return effect;
}

Item item_after_put(const Item* before, const std::string& key, const std::string& value,
                    Revision revision, LeaseId lease, bool keep_ttl) {
  if (!before) return {key, value, revision, revision, 1, lease};
  if (keep_ttl && before->lease != 0) lease = before->lease;
  return {key, value, before->create_revision, revision, before->version + 1, lease};
}

}  // namespace cairn::kv::sim
