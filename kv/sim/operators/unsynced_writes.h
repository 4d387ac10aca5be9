// Goes on with Storage::kBackgroundSync at the end of a lone node's run, and ends several lives in
// the middle of their writes. The other oracles cannot judge that, because to them a committed
// entry stays for ever.
//
// The oracle UNSYNCED: only a power cut loses answered writes. It takes only the last ones, each as
// a whole, and none that the disk had half a second to sync. No lost revision is given again.
#pragma once

#include <cstdint>

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Needs a node whose next start has that mode, and no nemesis. Returns how many writes were lost.
std::uint64_t play_unsynced_writes(World& world);

}  // namespace cairn::kv::sim
