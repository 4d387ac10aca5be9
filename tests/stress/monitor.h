// The checks that are made while the load runs.
#pragma once

#include <stop_token>

#include "tests/stress/nodes.h"

namespace cairn::stress {

/// Looks at one node twice a second until it is stopped, and counts the paths that its metrics
/// show.
void monitor_node(const std::stop_token& stop, const Site& site, const RunShape& run,
                  const LifeShape& life, const Nodes& nodes, std::size_t node);

}  // namespace cairn::stress
