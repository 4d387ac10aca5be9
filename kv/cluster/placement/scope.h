// Says whether all keys of a prefix or a range live in one partition. If they do, it is the
// partition to which the prefix, or the start of the range, maps as a key.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "kv/cluster/placement/hash.h"

namespace cairn::kv {

/// Holds if the cluster has one partition or the prefix contains a whole {tag}.
[[nodiscard]] inline bool prefix_in_one_partition(std::string_view prefix,
                                                  std::uint32_t partitions) {
  return partitions == 1 || hashed_part(prefix).size() != prefix.size();
}

/// Holds if the cluster has one partition or the range lies within a prefix that contains a whole
/// {tag}. An empty `end` means that the range is open.
[[nodiscard]] inline bool range_in_one_partition(std::string_view start, std::string_view end,
                                                 std::uint32_t partitions) {
  if (partitions == 1) return true;
  const std::string_view tag = hashed_part(start);
  if (tag.size() == start.size() || end.empty()) return false;
  const auto closing_brace = static_cast<std::size_t>(tag.data() - start.data()) + tag.size();
  return end <= std::string(start.substr(0, closing_brace)) + static_cast<char>('}' + 1);
}

}  // namespace cairn::kv
