// Finds the ranges that may contain a key without visiting all of them.
//
// A range is filed under its stem, the prefix that all of its keys share. A key is looked up once
// for each length that a stem has, so the cost does not grow with the number of ranges.
#pragma once

#include <algorithm>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "kv/command/util/range.h"

namespace cairn::kv {

/// Returns a prefix of `range.start` that every key of the range has.
[[nodiscard]] inline std::string_view stem_of(const KeyRange& range) {
  const std::string_view start = range.start;
  // prefix_end() decreases as a prefix grows. So the stem is the common prefix of `start` and
  // `end`, or a longer prefix of `start` whose prefix_end() is exactly `end`.
  const auto shared = static_cast<std::size_t>(
      std::mismatch(start.begin(), start.end(), range.end.begin(), range.end.end()).first -
      start.begin());
  if (shared == start.size() || prefix_end(start) == range.end) return start;
  const std::string_view longer = start.substr(0, shared + 1);
  return prefix_end(longer) == range.end ? longer : start.substr(0, shared);
}

template <class T>
class RangeIndex {
 public:
  using Place = typename std::list<T>::iterator;

  [[nodiscard]] Place add(std::string_view stem, T value) {
    auto bucket = buckets_.find(stem);
    if (bucket == buckets_.end()) {
      bucket = buckets_.try_emplace(std::string(stem)).first;
      ++stems_of_length_[stem.size()];
    }
    return bucket->second.insert(bucket->second.end(), std::move(value));
  }

  void remove(std::string_view stem, Place place) {
    const auto bucket = buckets_.find(stem);
    bucket->second.erase(place);
    if (!bucket->second.empty()) return;
    if (--stems_of_length_[stem.size()] == 0) stems_of_length_.erase(stem.size());
    buckets_.erase(bucket);
  }

  /// Visits the values whose stem the key begins with. `visit` must not change the index.
  template <class Visit>
  void for_each_candidate(std::string_view key, Visit visit) const {
    for (const auto& [length, stems] : stems_of_length_) {
      if (length > key.size()) return;
      const auto bucket = buckets_.find(key.substr(0, length));
      if (bucket == buckets_.end()) continue;
      for (const T& value : bucket->second) visit(value);
    }
  }

  [[nodiscard]] bool empty() const { return buckets_.empty(); }

 private:
  struct StemHash {
    using is_transparent = void;
    std::size_t operator()(std::string_view stem) const {
      return std::hash<std::string_view>()(stem);
    }
  };

  /// A flat hash map, because most lookups miss, and it detects a miss without touching an element.
  /// It is never iterated, so its order cannot affect a simulated run.
  boost::unordered_flat_map<std::string, std::list<T>, StemHash, std::equal_to<>> buckets_;
  std::map<std::size_t, std::size_t> stems_of_length_;
};

}  // namespace cairn::kv
