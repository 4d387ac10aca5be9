// SipHash-2-4 with 128 bits (Aumasson, Bernstein 2012): who does not know the key cannot tell its
// values from random ones, and so cannot choose inputs that share one.
#pragma once

#include <cstdint>
#include <string_view>

#include "kv/engine/storage/common/hash.h"

namespace cairn::kv {

struct HashKey {
  std::uint64_t low = 0;
  std::uint64_t high = 0;
};

/// Of `first` and `second`, as 8 little-endian bytes each, and `rest` behind them.
[[nodiscard]] Hash128 keyed_hash(const HashKey& key, std::uint64_t first, std::uint64_t second,
                                 std::string_view rest) noexcept;

}  // namespace cairn::kv
