// Arithmetic that notices an overflow.
#pragma once

#include <cstdint>

namespace cairn::kv {

/// Stores a + b, which wraps around if it does not fit, and returns true if it has wrapped.
[[nodiscard]] constexpr bool add_overflows(std::int64_t a, std::int64_t b, std::int64_t& sum) {
  sum = static_cast<std::int64_t>(static_cast<std::uint64_t>(a) + static_cast<std::uint64_t>(b));
  return (sum < a) != (b < 0);
}

}  // namespace cairn::kv
