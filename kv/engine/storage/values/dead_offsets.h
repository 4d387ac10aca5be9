// The file offsets of values that flushes have replaced or deleted since startup, so that garbage
// collection need not look them up. The set may lack a dead value, but must never hold a live one.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "kv/engine/storage/values/value_format.h"

namespace cairn::kv {

class DeadOffsets {
 public:
  /// Uses half of `bytes_max` for offsets, and leaves the rest for the vectors' spare capacity.
  explicit DeadOffsets(std::size_t bytes_max) : room_(bytes_max / 2 / sizeof(std::uint32_t)) {}

  void add(const ValuePlace& place) {
    if (room_ == 0 || place.offset > UINT32_MAX) return;
    files_[place.file].push_back(static_cast<std::uint32_t>(place.offset));
    --room_;
  }
  /// Returns the offsets of a file in ascending order, and forgets them.
  [[nodiscard]] std::vector<std::uint32_t> take(std::uint64_t file) {
    const auto found = files_.extract(file);
    if (!found) return {};
    room_ += found.mapped().size();
    std::ranges::sort(found.mapped());
    return std::move(found.mapped());
  }

 private:
  std::map<std::uint64_t, std::vector<std::uint32_t>> files_;
  std::size_t room_;
};

}  // namespace cairn::kv
