#include "kv/cluster/placement/hash_ranges.h"

#include <algorithm>

#include "kv/cluster/placement/scope.h"

namespace cairn::kv {
namespace {

bool has_one_position(const KeyRange& keys) {
  return keys == range_of_key(keys.start) ||
         range_in_one_partition(keys.start, keys.end, kPartitionsMax);
}

}  // namespace

bool is_ordered(const HashRanges& ranges) {
  for (std::size_t i = 0; i < ranges.size(); ++i)
    if (ranges[i].last < ranges[i].first || (i > 0 && ranges[i].first <= ranges[i - 1].last))
      return false;
  return true;
}

bool has_position(const HashRanges& ranges, std::uint64_t position) {
  const auto at = std::ranges::lower_bound(ranges, position, {}, &HashInterval::last);
  return at != ranges.end() && at->first <= position;
}

HashRanges joined(HashRanges a, const HashRanges& b) {
  a.insert(a.end(), b.begin(), b.end());
  std::ranges::sort(a, {}, &HashInterval::first);
  HashRanges all;
  for (const HashInterval& next : a) {
    if (all.empty() || (next.first > all.back().last && next.first - all.back().last > 1))
      all.push_back(next);
    else
      all.back().last = std::max(all.back().last, next.last);
  }
  return all;
}

HashRanges without(const HashRanges& a, const HashRanges& b) {
  HashRanges rest;
  for (HashInterval left : a) {
    bool used_up = false;
    for (auto cut = std::ranges::lower_bound(b, left.first, {}, &HashInterval::last);
         !used_up && cut != b.end() && cut->first <= left.last; ++cut) {
      if (cut->first > left.first) rest.push_back({left.first, cut->first - 1});
      used_up = cut->last >= left.last;
      left.first = cut->last + 1;
    }
    if (!used_up) rest.push_back(left);
  }
  return rest;
}

double share_of(const HashRanges& ranges) {
  double positions = 0;
  for (const HashInterval& one : ranges) positions += static_cast<double>(one.last - one.first) + 1;
  return positions / 0x1p64;
}

bool HashedKeys::contains_all(const KeyRange& keys) const {
  return has_one_position(keys) ? contains(keys.start) : is_everything();
}

bool HashedKeys::contains_any(const KeyRange& keys) const {
  return has_one_position(keys) ? contains(keys.start) : !ranges.empty();
}

}  // namespace cairn::kv
