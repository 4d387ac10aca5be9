// What new data need of a disk, beyond the space at which it refuses writes. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

namespace cairn::kv {

/// A node keeps as much free as its tables take, up to this, so that it can merge them.
inline constexpr std::uint64_t kMergedBytesMax = 256ull << 20;
/// The log holds no more than this of one copy, since it is cut after each flush.
inline constexpr std::uint64_t kLoggedCopyBytesMax = 256ull << 20;

/// `stored` bytes end in the database, and `logged` of them pass through the log on their way.
[[nodiscard]] constexpr std::uint64_t disk_needed(std::uint64_t stored, std::uint64_t logged = 0) {
  return stored + std::min(stored, kMergedBytesMax) + std::min(logged, kLoggedCopyBytesMax);
}

}  // namespace cairn::kv
