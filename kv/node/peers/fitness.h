// How well a node could lead. Nodes tell each other by gossip, and LeaderBalance compares them.
#pragma once

#include <chrono>
#include <cstdint>

namespace cairn::kv {

struct Fitness {
  /// From the least to the worst. Gossip carries these numbers, and an older version sends 0.
  enum class Handicap : std::uint8_t { kNone, kDiskNearlyFull, kDraining, kCannotWrite };
  /// Whether the settings name it as the leader, by its zone or by its id. Gossip carries these
  /// too.
  enum class Preference : std::uint8_t { kNone, kZone, kNode };

  Handicap handicap = Handicap::kNone;
  /// The shortest of the log's recent syncs, which a passing stall does not raise. 0: not known.
  std::chrono::microseconds fastest_sync{0};
  /// It counts only between nodes of which neither is fitter.
  Preference preference = Preference::kNone;
};

/// Says whether `one` should lead instead of `other`. Disks of about the same speed are equal, so
/// that leadership does not follow their noise.
[[nodiscard]] inline bool is_fitter(const Fitness& one, const Fitness& other) {
  constexpr int kTimesSlower = 4;
  constexpr std::chrono::milliseconds kSlowerBy{3};
  if (one.handicap != other.handicap) return one.handicap < other.handicap;
  return one.fastest_sync.count() != 0 && other.fastest_sync >= kTimesSlower * one.fastest_sync &&
         other.fastest_sync >= one.fastest_sync + kSlowerBy;
}

}  // namespace cairn::kv
