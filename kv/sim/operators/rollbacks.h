// Any set of disks goes back, each to a snapshot of its own, in the cluster that a run has left
// behind. Nodes fail between the snapshots, and fail or are cut off after the rollback.
//
// A peer *knows better* than a rolled-back node if it has run ever since it got a vote or an
// acknowledgement that the snapshot lacks. The world fails with "ROLLBACK" if
// - such a node sends that peer a Raft message, or runs beside it without learning of its loss;
// - it votes or serves as its former member after it has learned of it, also after a restart;
// - a node sets its data aside while one of its groups has no majority without it;
// - the cluster neither heals nor names the operator's step, or that step does not help;
// - an acknowledged write is lost. That is excused only if a node whose snapshot is older than the
//   write has voted in its group before it learned of its loss, or if the rollback has left no
//   copy.
// The writes are not judged if the operator would have to leave a directory out: one that was set
// aside before a later verdict took the majority, or one of two histories after such a vote.
// Nor are they if such a vote has made replicas diverge, and a node names kvctl heal.
#pragma once

#include <cstddef>

#include "kv/sim/world/world.h"

namespace cairn::kv::sim {

struct RollbackOutcome {
  std::size_t detected = 0;  // nodes that have learned of their loss
  std::size_t excused = 0;   // writes that were lost
  bool recovered = false;    // An operator was needed.
};

/// The nodes from 1 to `members` must all run, and no nemesis.
RollbackOutcome play_rollbacks(World& world, NodeId members);

}  // namespace cairn::kv::sim
