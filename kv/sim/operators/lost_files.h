// Removes and damages files at the end of a run: on one node or on all at once, one mishap or two,
// and perhaps while the disks are full, a node is down, or just before all nodes are killed.
//
// The oracle LAST-COPY: what a node does by itself never takes the last usable copy of an
// acknowledged write out of reach. So the cluster must serve every such write again, without help.
// There are three excuses:
//
// - `kvctl recover` may be needed if the unharmed nodes are no majority, and either the bytes of a
//   log were destroyed or a node was killed before it had saved a removed segment.
// - A write may be lost if the nodes were killed, and no disk had it either right after the mishap
//   or at the kill.
// - If bytes were destroyed on a full disk, that node may be faulted. A write then counts as saved
//   once it is read from the node's memory, and the node is restarted. A flush that has only
//   lacked room is no such fault.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

/// Needs running, connected nodes and no nemesis. Counts what it has done and excused in `probes`.
void play_lost_files(World& world, std::map<std::string, std::uint64_t>& probes);

}  // namespace cairn::kv::sim
