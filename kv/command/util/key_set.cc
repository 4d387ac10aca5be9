#include "kv/command/util/key_set.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace cairn::kv {

KeySet::KeySet(std::vector<KeyRange> ranges) {
  std::sort(ranges.begin(), ranges.end(),
            [](const KeyRange& a, const KeyRange& b) { return a.start < b.start; });
  for (KeyRange& range : ranges) {
    if (range.empty()) continue;
    if (!ranges_.empty() && ranges_.back().end.empty()) return;
    if (ranges_.empty() || range.start > ranges_.back().end)
      ranges_.push_back(std::move(range));
    else if (range.end.empty() || range.end > ranges_.back().end)
      ranges_.back().end = std::move(range.end);
  }
}

const KeyRange* KeySet::around(std::string_view key) const {
  const auto above =
      std::upper_bound(ranges_.begin(), ranges_.end(), key,
                       [](std::string_view k, const KeyRange& range) { return k < range.start; });
  if (above == ranges_.begin() || !std::prev(above)->contains(key)) return nullptr;
  return &*std::prev(above);
}

bool KeySet::covers(const KeyRange& range) const {
  if (range.empty()) return true;
  const KeyRange* const own = around(range.start);
  return own != nullptr && (own->end.empty() || (!range.end.empty() && range.end <= own->end));
}

std::vector<KeyRange> KeySet::within(const KeyRange& range) const {
  std::vector<KeyRange> parts;
  for (const KeyRange& own : ranges_)
    if (KeyRange part = intersection(own, range); !part.empty()) parts.push_back(std::move(part));
  return parts;
}

bool KeySet::overlaps(const KeyRange& range) const {
  const auto first = std::ranges::partition_point(ranges_, [&range](const KeyRange& own) {
    return !own.end.empty() && own.end <= range.start;
  });
  return first != ranges_.end() && !range.empty() &&
         (range.end.empty() || first->start < range.end);
}

bool KeySet::overlaps(const KeySet& other) const {
  if (other.ranges_.size() < ranges_.size()) return other.overlaps(*this);
  return std::ranges::any_of(ranges_,
                             [&other](const KeyRange& own) { return other.overlaps(own); });
}

}  // namespace cairn::kv
