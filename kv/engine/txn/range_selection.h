// Picks the items that a RangeQuery wants out of those of its span, in bounded memory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "cairn/kv/ranges.h"

namespace cairn::kv {

/// Returns an upper bound of the item's size in an encoded answer.
[[nodiscard]] inline std::size_t answer_bytes_of(const Item& item) {
  constexpr std::size_t kNumbersBytesMax = 64;
  return item.key.size() + item.value.size() + kNumbersBytesMax;
}

/// Returns a numeric field of the item, or 0 if `field` is the key or the value.
[[nodiscard]] std::int64_t number_of_field(const Item& item, ItemField field);
[[nodiscard]] bool passes_filters(const Item& item, const RangeQuery& query);
/// Says whether the condition holds of the item. An item of version 0 stands for an empty span.
[[nodiscard]] bool holds_of_one(const RangeCondition& condition, const Item& item);

class RangeSelection {
 public:
  explicit RangeSelection(const RangeQuery& query) : query_(query) {}

  /// Adds a candidate, in any order. Returns false once the selection is too large for an answer.
  [[nodiscard]] bool offer(Item&& item);
  /// Moves the items out, in the order of the query. Returns false if they are too large.
  [[nodiscard]] bool finish(std::vector<Item>& items, bool& more);

 private:
  bool sort_and_cut();

  RangeQuery query_;
  std::vector<Item> items_;
  std::size_t bytes_ = 0;
  bool more_ = false;
};

}  // namespace cairn::kv
