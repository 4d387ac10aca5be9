// One 64-bit word says how an item expires, wherever items are stored or passed between nodes: it
// is 0, the id of a lease, or from feature level 5 on a ttl in milliseconds with the highest bit
// set. No lease gets an id that looks like a ttl, so an item without a ttl has the same bytes as at
// earlier levels.
#pragma once

#include <chrono>
#include <cstdint>

#include "cairn/kv/item.h"

namespace cairn::kv {

inline constexpr std::uint64_t kTtlWordBit = std::uint64_t{1} << 63;

[[nodiscard]] constexpr std::uint64_t ttl_word(std::chrono::milliseconds ttl) {
  return ttl.count() > 0 ? kTtlWordBit | static_cast<std::uint64_t>(ttl.count()) : 0;
}

[[nodiscard]] constexpr bool is_ttl_word(std::uint64_t word) {
  return word > kTtlWordBit && word - kTtlWordBit <= std::uint64_t{1} << 32;
}

[[nodiscard]] constexpr LeaseId lease_in_word(std::uint64_t word) {
  return is_ttl_word(word) ? 0 : word;
}

[[nodiscard]] constexpr std::chrono::milliseconds ttl_in_word(std::uint64_t word) {
  return std::chrono::milliseconds(is_ttl_word(word) ? word - kTtlWordBit : 0);
}

[[nodiscard]] inline std::uint64_t lifetime_word(const Item& item) {
  return item.lease != 0 ? item.lease : ttl_word(item.ttl);
}

inline void set_lifetime(Item& item, std::uint64_t word) {
  item.lease = lease_in_word(word);
  item.ttl = ttl_in_word(word);
}

}  // namespace cairn::kv
