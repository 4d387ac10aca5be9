// A set of positions on the hash circle, and the keys that lie there.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "kv/cluster/placement/hash.h"
#include "kv/command/codec/plain_form.h"
#include "kv/command/util/range.h"

namespace cairn::kv {

/// An interval that includes both its ends, and never wraps around the end of the circle.
struct HashInterval {
  std::uint64_t first = 0;
  std::uint64_t last = 0;
  friend bool operator==(const HashInterval&, const HashInterval&) = default;
  friend void plain_fields(auto& f, OfType<HashInterval> auto& x) { f(x.first, x.last); }
};

/// The functions below expect and return sorted intervals that do not overlap.
using HashRanges = std::vector<HashInterval>;

[[nodiscard]] bool is_ordered(const HashRanges& ranges);
[[nodiscard]] bool has_position(const HashRanges& ranges, std::uint64_t position);
/// Returns the union of `a` and `b`. Adjacent intervals are merged.
[[nodiscard]] HashRanges joined(HashRanges a, const HashRanges& b);
[[nodiscard]] HashRanges without(const HashRanges& a, const HashRanges& b);
/// Returns the part of the circle that the intervals cover, from 0 to 1.
[[nodiscard]] double share_of(const HashRanges& ranges);

struct HashedKeys {
  HashParams hash{};
  HashRanges ranges{};

  [[nodiscard]] bool contains(std::string_view key) const {
    return has_position(ranges, hash_bytes(hashed_part(key), hash));
  }
  [[nodiscard]] bool is_everything() const { return ranges == HashRanges{{0, UINT64_MAX}}; }
  /// These say whether all, or any, of the keys may hash into `ranges`. A single key or a range
  /// within one {tag} has one hash. Any other range may have keys anywhere on the circle.
  [[nodiscard]] bool contains_all(const KeyRange& keys) const;
  [[nodiscard]] bool contains_any(const KeyRange& keys) const;
  [[nodiscard]] bool valid() const { return hash.id == kHashXxh3 && is_ordered(ranges); }

  friend void plain_fields(auto& f, OfType<HashedKeys> auto& x) {
    f(x.hash.id, x.hash.seed, x.ranges);
  }
};

}  // namespace cairn::kv
