// The rows on transactions: reads of ten keys, transfers, and workers that share a queue.
#pragma once

#include <vector>

#include "benchmarks/embedded/measure.h"

namespace cairn::embedded {

/// All stores of the plan must have `connect`.
[[nodiscard]] std::vector<Row> measure_transactions(const Plan& plan);

}  // namespace cairn::embedded
