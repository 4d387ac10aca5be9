// A model of std::string::capacity(), for caches that count their memory. The real value differs
// between standard libraries. It would decide what a cache evicts, and a seed of the simulator
// would not be the same run with each of them.
#pragma once

#include <algorithm>
#include <cstddef>

namespace cairn::kv {

/// Returns the capacity that a string has once it holds `size` bytes, if it had `capacity` before.
[[nodiscard]] constexpr std::size_t grown_capacity(std::size_t capacity, std::size_t size) {
  return size <= capacity ? capacity : std::max(size, 2 * capacity);
}

}  // namespace cairn::kv
