#include "kv/engine/txn/range_selection.h"

#include <algorithm>
#include <compare>
#include <utility>

#include "kv/command/codec/limits.h"
#include "kv/engine/txn/txn_plan.h"

namespace cairn::kv {
namespace {

std::strong_ordering order_by_field(const Item& a, const Item& b, ItemField field) {
  if (field == ItemField::kKey) return a.key <=> b.key;
  if (field == ItemField::kValue) return a.value <=> b.value;
  return number_of_field(a, field) <=> number_of_field(b, field);
}

}  // namespace

std::int64_t number_of_field(const Item& item, ItemField field) {
  std::uint64_t number = 0;
  if (field == ItemField::kVersion) number = item.version;
  if (field == ItemField::kCreateRevision) number = item.create_revision;
  if (field == ItemField::kModRevision) number = item.mod_revision;
  if (field == ItemField::kLease) number = item.lease;
  return static_cast<std::int64_t>(number);
}

bool passes_filters(const Item& item, const RangeQuery& query) {
  const auto between = [](Revision revision, Revision min, Revision max) {
    return revision >= min && (max == 0 || revision <= max);
  };
  return between(item.mod_revision, query.min_mod_revision, query.max_mod_revision) &&
         between(item.create_revision, query.min_create_revision, query.max_create_revision);
}

bool holds_of_one(const RangeCondition& condition, const Item& item) {
  if (condition.field == ItemField::kValue)
    return item.version != 0 && satisfies(item.value <=> condition.value, condition.relation);
  return satisfies(number_of_field(item, condition.field) <=> condition.number, condition.relation);
}

bool RangeSelection::offer(Item&& item) {
  if (query_.count_only || !passes_filters(item, query_)) return true;
  if (query_.keys_only && query_.order != ItemField::kValue) std::string().swap(item.value);
  bytes_ += answer_bytes_of(item);
  items_.push_back(std::move(item));
  const bool too_many = query_.limit != 0 && items_.size() / 2 > query_.limit;
  return (!too_many && bytes_ <= 2 * kAnswerRecordBytesMax) || sort_and_cut();
}

bool RangeSelection::sort_and_cut() {
  std::ranges::sort(items_, [this](const Item& a, const Item& b) {
    const std::strong_ordering order = order_by_field(a, b, query_.order);
    return std::is_eq(order) ? a.key < b.key : std::is_gt(order) == query_.descending;
  });
  for (; query_.limit != 0 && items_.size() > query_.limit; items_.pop_back()) {
    bytes_ -= answer_bytes_of(items_.back());
    more_ = true;
  }
  return bytes_ <= kAnswerRecordBytesMax;
}

bool RangeSelection::finish(std::vector<Item>& items, bool& more) {
  if (!sort_and_cut()) return false;
  if (query_.keys_only)
    for (Item& item : items_) item.value.clear();
  items = std::move(items_);
  more = more_;
  return true;
}

}  // namespace cairn::kv
