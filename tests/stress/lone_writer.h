// The lives of a run in which one thread has a lone store to itself. Only then does the store take
// its fast paths: flushes in parts, cached pages, and puts that run on their caller's thread.
#pragma once

#include "tests/stress/nodes.h"
#include "tests/stress/shape.h"

namespace cairn::stress {

/// Is live() for such a run. A life that is to be killed stops at a sync of the database, or in a
/// run of puts.
void live_as_lone_writer(const Site& site, const RunShape& run, const LifeShape& life);

}  // namespace cairn::stress
