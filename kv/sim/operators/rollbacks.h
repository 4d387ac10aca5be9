// Rolls a random set of disks back, each to its own snapshot, at the end of a run. Nodes crash
// between the snapshots, and crash or are cut off after the rollback.
//
// A peer *knows better* than a rolled-back node if its directory has met a later start of that
// node, or if it has run ever since it got a vote or an acknowledgement that the snapshot lacks. A
// group is *misled* if it gets a leader by a vote that the voter would have refused without its
// rollback. The run fails with "ROLLBACK" if
// - such a node sends that peer a Raft message, or runs beside it without learning of its loss;
// - it votes or serves as its former member after it has learned of it, also after a restart;
// - a sound node is suspended without having met another history of a misled group, or a replica
//   diverges outside such a group;
// - a node sets its data aside while one of its groups has no majority without it, or keeps them
//   although all have one;
// - the cluster neither heals nor names the operator's step, or that step does not help. `recover`
//   may refuse only a directory that is empty, or holds one of two histories of a misled group;
// - an acknowledged write is lost. That is excused only if its group was misled by a node whose
//   snapshot is older than the write, or after a recovery, if the rollback has left no copy of it
//   outside the directories that were refused for their history.
#pragma once

#include <cstddef>

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

struct RollbackOutcome {
  std::size_t detected = 0;  // nodes that detected their rollback
  std::size_t excused = 0;   // acknowledged writes whose loss was permitted
  std::size_t left_out = 0;  // directories that the recovery has refused
  bool recovered = false;    // An operator was needed.
};

/// Runs the rollback scenario. Nodes 1 to `members` must all be running, with no nemesis.
RollbackOutcome play_rollbacks(World& world, NodeId members);

}  // namespace cairn::kv::sim
