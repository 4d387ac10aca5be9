// One life of a run, which has a process of its own.
#pragma once

#include "tests/stress/nodes.h"
#include "tests/stress/shape.h"

namespace cairn::stress {

/// Opens the stores, works on them, and returns once it has checked and closed them. A life that is
/// to be killed stops its process with SIGSTOP instead, at any point, and its parent kills it.
/// It checks all keys first if `follows_kill`.
void live(const Site& site, const RunShape& run, const LifeShape& life, bool follows_kill);

}  // namespace cairn::stress
