#include "kv/sim/oracles/range_model.h"

#include <algorithm>
#include <array>

namespace cairn::kv::sim {
namespace {

std::vector<Item> items_in_span(const KeySpan& span, const Items& items) {
  const bool open = span.end == std::string(1, '\0');
  std::vector<Item> found;
  for (const auto& [key, item] : items)
    if (span.end.empty() ? key == span.key : key >= span.key && (open || key < span.end))
      found.push_back(item);
  return found;
}

std::pair<std::int64_t, std::string> content_of_field(const Item& item, ItemField field) {
  if (field == ItemField::kKey) return {0, item.key};
  if (field == ItemField::kValue) return {0, item.value};
  if (field == ItemField::kVersion) return {item.version, ""};
  if (field == ItemField::kLease) return {item.lease, ""};
  return {field == ItemField::kModRevision ? item.mod_revision : item.create_revision, ""};
}

bool holds_in_span(const RangeCondition& condition, const Items& items) {
  std::vector<Item> found = items_in_span(condition.keys, items);
  if (found.empty() && condition.field == ItemField::kValue) return false;
  if (found.empty()) found.emplace_back();
  const std::pair operand(condition.number, condition.value);
  return std::ranges::all_of(found, [&](const Item& item) {
    const auto own = content_of_field(item, condition.field);
    const bool equal = own == operand, less = own < operand;
    const std::array by_relation{equal, !equal, less, less || equal, !less && !equal, !less};
    return by_relation.at(static_cast<std::size_t>(condition.relation));
  });
}

struct RangeTxnRun {
  const Items& before;
  const Revision revision;
  const PastItems& past;
  Items now = before;
  RangeTxnEffect effect{};

  RangeOpResult run(const RangeOp& op) {
    RangeOpResult result{.kind = op.kind};
    if (op.return_previous) result.items = items_in_span(op.keys, now);
    if (op.kind == RangeOp::Kind::kRead) {
      const RangePage page =
          page_of(op.keys, op.query, op.query.revision != 0 ? past(op.query.revision) : now);
      result = {op.kind, page.items, page.count, page.more};
    } else if (op.kind == RangeOp::Kind::kPut) {
      put(op);
    } else if (op.kind == RangeOp::Kind::kRemove) {
      for (const Item& item : items_in_span(op.keys, now)) {
        result.count += now.erase(item.key);
        effect.writes.emplace_back(item.key, std::nullopt);
      }
    } else {
      result.succeeded = std::ranges::all_of(
          op.conditions, [this](const auto& one) { return holds_in_span(one, before); });
      for (const RangeOp& inner : result.succeeded ? op.then : op.otherwise)
        result.results.push_back(run(inner));
    }
    return result;
  }

  void put(const RangeOp& op) {
    Item& item = now[op.keys.key];
    if (item.version == 0 && (op.keep_value || op.keep_lease)) effect.lacks_key = true;
    item = item_after_put(item.version != 0 ? &item : nullptr, op.keys.key,
                          op.keep_value ? item.value : op.value, revision,
                          op.keep_lease ? item.lease : op.lease);
    effect.writes.emplace_back(item.key, item);
  }
};

}  // namespace

RangePage page_of(const KeySpan& keys, const RangeQuery& query, const Items& items) {
  RangePage page{.items = items_in_span(keys, items)};
  page.count = page.items.size();
  std::erase_if(page.items, [&query](const Item& item) {
    return query.count_only || item.mod_revision < query.min_mod_revision ||
           item.create_revision < query.min_create_revision ||
           (query.max_mod_revision != 0 && item.mod_revision > query.max_mod_revision) ||
           (query.max_create_revision != 0 && item.create_revision > query.max_create_revision);
  });
  std::ranges::stable_sort(page.items, [&query](const Item& a, const Item& b) {
    return content_of_field(query.descending ? b : a, query.order) <
           content_of_field(query.descending ? a : b, query.order);
  });
  page.more = query.limit != 0 && page.items.size() > query.limit;
  if (page.more) page.items.resize(query.limit);
  if (query.keys_only)
    for (Item& item : page.items) item.value.clear();
  return page;
}

RangeTxnEffect range_effect_of(const RangeTxn& txn, const Items& items, Revision revision,
                               const PastItems& past) {
  RangeTxnRun run{items, revision, past};
  run.effect.result = run.run({.kind = RangeOp::Kind::kTxn,
                               .conditions = txn.conditions,
                               .then = txn.then,
                               .otherwise = txn.otherwise});
  return std::move(run.effect);
}

}  // namespace cairn::kv::sim
