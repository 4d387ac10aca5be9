// How users share a bounded room without any setting.
#pragma once

#include <cstdint>

namespace cairn::kv {

/// Says whether a user who holds `own` of a room must leave the `free` rest to others instead of
/// taking `wanted` more. A user may hold nine times what stays free. So nobody is refused before
/// the room is nine tenths full, and users who all want more end up with equal shares. Replicas
/// decide by it, so it changes only with a feature level.
[[nodiscard]] constexpr bool exceeds_fair_share(std::uint64_t own, std::uint64_t wanted,
                                                std::uint64_t free) {
  constexpr std::uint64_t kTimesWhatIsFree = 9;
  return own != 0 && (wanted > free || own + wanted > kTimesWhatIsFree * (free - wanted));
}

}  // namespace cairn::kv
