#include "kv/replica/trail.h"

#include <algorithm>

namespace cairn::kv {

Laps Trail::since(std::chrono::microseconds arrived) const {
  Laps whole;
  whole.begun = arrived;
  if (laps_ == nullptr || laps_->begun < arrived) return whole;
  whole.group = laps_->group;
  whole.add({.kind = Lap::Kind::kQueue, .took = laps_->begun - arrived});
  for (const Lap& lap : laps_->all()) whole.add(lap);
  return whole;
}

Laps forwarded_laps(raft::NodeId peer, std::chrono::microseconds sent,
                    std::chrono::microseconds now, const Laps* there) {
  const auto node = static_cast<std::uint32_t>(peer);
  const auto told = there != nullptr ? there->all() : std::span<const Lap>();
  std::chrono::microseconds rest = now - sent;
  for (const Lap& lap : told)
    if (!lap.overlaps()) rest -= std::min(rest, lap.took);
  Laps laps;
  laps.begun = sent;
  laps.group = there != nullptr ? there->group : 0;
  laps.add(
      {.kind = Lap::Kind::kForward, .unfinished = there == nullptr, .node = node, .took = rest});
  for (Lap lap : told) {
    if (lap.node == 0) lap.node = node;
    laps.add(lap);
  }
  return laps;
}

}  // namespace cairn::kv
