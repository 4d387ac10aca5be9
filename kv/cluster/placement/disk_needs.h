// Estimates the disk space that new data need, on top of the reserve at which a node refuses
// writes. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

namespace cairn::kv {

/// The cap on the space kept free for compactions, which otherwise equals the tables' size.
inline constexpr std::uint64_t kMergedBytesMax = 256ull << 20;
/// The most bytes of copied data in the Raft log, which is trimmed after each flush.
inline constexpr std::uint64_t kLoggedCopyBytesMax = 256ull << 20;

/// Returns the space for `stored` bytes in the database, `logged` of which pass through the log.
[[nodiscard]] constexpr std::uint64_t disk_needed(std::uint64_t stored, std::uint64_t logged = 0) {
  return stored + std::min(stored, kMergedBytesMax) + std::min(logged, kLoggedCopyBytesMax);
}

}  // namespace cairn::kv
