// Takes one of three members out of service while the others work, and brings it back.
#pragma once

#include <atomic>

#include "tests/stress/nodes.h"

namespace cairn::stress {

/// Returns once the member is ready again. The writers must rest while `is_quiet` is set.
void go_through_outage(const Site& site, const LifeShape& life, Nodes& nodes,
                       std::atomic<bool>& is_quiet);

}  // namespace cairn::stress
