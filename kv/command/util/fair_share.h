// The rule that shares a bounded capacity fairly among users, without configuration.
#pragma once

#include <cstdint>

namespace cairn::kv {

/// Says whether a user who holds `own` must be refused `wanted` more while `free` is left. A user
/// may hold nine times what stays free. So nobody is refused before nine tenths are used, and users
/// who all want more end up with equal shares. Replicas decide by this rule, so it changes only
/// with a feature level.
[[nodiscard]] constexpr bool exceeds_fair_share(std::uint64_t own, std::uint64_t wanted,
                                                std::uint64_t free) {
  constexpr std::uint64_t kTimesWhatIsFree = 9;
  return own != 0 && (wanted > free || own + wanted > kTimesWhatIsFree * (free - wanted));
}

}  // namespace cairn::kv
