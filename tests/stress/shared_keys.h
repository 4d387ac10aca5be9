// Work on keys that all writers share, which is checked by invariants instead of a model.
#pragma once

#include "tests/stress/nodes.h"

namespace cairn::stress {

/// Moves an amount between busy accounts, whose sum must stay 0, or puts a key under a lease.
void use_shared_keys(Nodes& nodes, Dice& dice);

}  // namespace cairn::stress
