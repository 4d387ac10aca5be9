// YCSB's mixes A to F, on stores that were loaded and reopened, and neither compacted nor warmed.
#pragma once

#include <vector>

#include "benchmarks/embedded/measure.h"

namespace cairn::embedded {

/// Returns a row for each mix with one and two threads, and one for their geometric mean. All are
/// measured whatever `plan.rows` says, because each mix works on what the earlier ones have left.
[[nodiscard]] std::vector<Row> measure_mixes(const Plan& plan);

}  // namespace cairn::embedded
