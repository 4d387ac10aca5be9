// A set of keys as ranges, such as the keys on which a user has a right (hazard A2).
#pragma once

#include <string_view>
#include <vector>

#include "kv/command/util/range.h"

namespace cairn::kv {

class KeySet {
 public:
  KeySet() = default;
  /// Makes the union of ranges, which may overlap, touch or be empty.
  explicit KeySet(std::vector<KeyRange> ranges);

  [[nodiscard]] bool empty() const { return ranges_.empty(); }
  [[nodiscard]] bool contains(std::string_view key) const { return around(key) != nullptr; }
  /// Says whether the set has every key of the range.
  [[nodiscard]] bool covers(const KeyRange& range) const;
  /// Both overloads say whether the set has any key of the argument.
  [[nodiscard]] bool overlaps(const KeyRange& range) const;
  [[nodiscard]] bool overlaps(const KeySet& other) const;
  [[nodiscard]] const std::vector<KeyRange>& ranges() const { return ranges_; }
  /// Returns the parts of the range that are in the set, in order and with gaps between them.
  [[nodiscard]] std::vector<KeyRange> within(const KeyRange& range) const;
  /// Returns the range of the set that has the key, or null.
  [[nodiscard]] const KeyRange* around(std::string_view key) const;

 private:
  std::vector<KeyRange> ranges_;  // ordered, none empty, and no two touch
};

}  // namespace cairn::kv
