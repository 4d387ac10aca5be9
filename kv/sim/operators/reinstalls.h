// Reinstalls machines at the end of a run. A member comes back empty, as a store that it has
// founded alone, or on a copy from before its cluster grew, with or without a list. A run of one
// node first grows to two or three.
//
// The run fails with "TWO-STORES" if
// - the machine answers a read without the cluster's newest write, or acknowledges a write that the
//   cluster lacks. It is excused while it is cut off from all its peers. If it has served then, or
//   has a store of its own and no list, it is also excused until a running peer must have called;
// - it neither rejoins nor names the way back, or that way does not help;
// - the other members lose a write, or do not serve although they are a majority. In a cluster of
//   two, they must serve again once the machine has its own directory back.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// All nodes must be running and connected, with no nemesis, and each must hold every partition.
void play_reinstalls(World& world, std::map<std::string, std::uint64_t>& probes);

}  // namespace cairn::kv::sim
