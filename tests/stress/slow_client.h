// Calls the nodes through a Client, while their disks and its links are slow.
#pragma once

#include "tests/stress/nodes.h"

namespace cairn::stress {

/// Each call has ample time, so it must succeed without a repeat, and take effect once.
void call_through_slow_client(const Site& site, Nodes& nodes, Dice& dice);

}  // namespace cairn::stress
