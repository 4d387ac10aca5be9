// One 64-bit word says how an item expires, wherever items are stored or passed between nodes: it
// is 0, the id of a lease, or from feature level 5 on a packed ttl with the highest bit set. No
// lease gets an id that looks like a ttl, so an item without a ttl has the same bytes as at earlier
// levels.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "cairn/kv/item.h"
#include "cairn/kv/lease.h"

namespace cairn::kv {

inline constexpr std::uint64_t kTtlWordBit = std::uint64_t{1} << 63;

inline constexpr auto kShortTtlMsMax = static_cast<std::uint64_t>(kTtlMax.count());

/// Says whether a ttl needs kLongTtlLevel for a key, and kLongLeasesLevel for a lease.
[[nodiscard]] constexpr bool is_long_ttl(std::uint64_t ms) {
  return ms > kShortTtlMsMax;
}

/// A key's ttl has 32 bits in every format. They count milliseconds up to 30 days, and from there
/// on seconds, rounded up. A ttl that does not fit becomes the highest number, which the gate
/// refuses.
[[nodiscard]] constexpr std::uint32_t pack_ttl(std::uint64_t ms) {
  if (is_long_ttl(ms)) ms = kShortTtlMsMax + (ms - kShortTtlMsMax - 1) / 1000 + 1;
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(ms, UINT32_MAX));
}

[[nodiscard]] constexpr std::uint64_t unpack_ttl(std::uint64_t packed) {
  return is_long_ttl(packed) ? kShortTtlMsMax + (packed - kShortTtlMsMax) * 1000 : packed;
}

/// Returns a ttl as commands carry it, which is as it comes back from its bytes.
[[nodiscard]] constexpr std::uint64_t ttl_ms_of(std::chrono::milliseconds ttl) {
  return unpack_ttl(pack_ttl(static_cast<std::uint64_t>(ttl.count())));
}

[[nodiscard]] constexpr std::uint64_t ttl_word(std::chrono::milliseconds ttl) {
  return ttl.count() > 0 ? kTtlWordBit | pack_ttl(ttl_ms_of(ttl)) : 0;
}

[[nodiscard]] constexpr bool is_ttl_word(std::uint64_t word) {
  return word > kTtlWordBit && word - kTtlWordBit <= std::uint64_t{1} << 32;
}

[[nodiscard]] constexpr LeaseId lease_in_word(std::uint64_t word) {
  return is_ttl_word(word) ? 0 : word;
}

[[nodiscard]] constexpr std::chrono::milliseconds ttl_in_word(std::uint64_t word) {
  return std::chrono::milliseconds(is_ttl_word(word) ? unpack_ttl(word - kTtlWordBit) : 0);
}

[[nodiscard]] inline std::uint64_t lifetime_word(const Item& item) {
  return item.lease != 0 ? item.lease : ttl_word(item.ttl);
}

inline void set_lifetime(Item& item, std::uint64_t word) {
  item.lease = lease_in_word(word);
  item.ttl = ttl_in_word(word);
}

}  // namespace cairn::kv
