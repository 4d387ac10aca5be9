// How well a node could lead. Nodes tell each other by gossip, and LeaderBalance compares them.
#pragma once

#include <algorithm>
#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>

namespace cairn::kv {

struct Fitness {
  /// Ordered from the mildest to the worst. Gossip carries these numbers; an older version sends 0.
  enum class Handicap : std::uint8_t { kNone, kDiskNearlyFull, kDraining, kCannotWrite, kStalled };
  /// Whether the settings prefer the node as a leader, by its zone or by its id. Gossip carries
  /// these numbers too.
  enum class Preference : std::uint8_t { kNone, kZone, kNode };

  Handicap handicap = Handicap::kNone;
  /// The shortest recent log sync, or 0 if unknown. Taking the minimum ignores brief stalls.
  std::chrono::microseconds fastest_sync{0};
  /// Breaks ties between nodes of equal LeaderRank.
  Preference preference = Preference::kNone;
};

/// The order in which nodes should lead: the lowest rank goes first. Preferences decide only
/// between equal ranks, so leadership cannot circle.
struct LeaderRank {
  Fitness::Handicap handicap = Fitness::Handicap::kNone;
  std::size_t broken_links = 0;
  int slowness = 0;

  friend auto operator<=>(const LeaderRank&, const LeaderRank&) = default;
};

/// Returns a disk's speed class, which is 0 for disks about as fast as the cluster's fastest. Disks
/// of similar speed share a class, so that leadership does not follow measurement noise.
[[nodiscard]] inline int slowness_of(std::chrono::microseconds sync,
                                     std::chrono::microseconds fastest) {
  constexpr int kTimesSlower = 4;
  constexpr std::chrono::milliseconds kSlowerBy{3};
  int slowness = 0;
  for (auto limit = fastest; limit.count() != 0; ++slowness) {
    limit = std::max(kTimesSlower * limit, limit + kSlowerBy);
    if (sync < limit) break;
  }
  return slowness;
}

}  // namespace cairn::kv
