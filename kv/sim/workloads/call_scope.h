// A call needs only the partition of its area's {tag}, unless its workload says otherwise.
#pragma once

#include "kv/sim/workloads/workload.h"

namespace cairn::kv::sim {

/// Returns the area with which to await a call that may need other groups too.
[[nodiscard]] inline KeyArea and_other_groups(const KeyArea& area, bool needs_them = true) {
  return {needs_them ? "" : area.prefix, area.group};
}

}  // namespace cairn::kv::sim
