// What a store takes of the program that embeds it. One store is open at a time, because the system
// counts for the whole process.
#pragma once

#include <vector>

#include "benchmarks/embedded/measure.h"

namespace cairn::embedded {

[[nodiscard]] std::vector<Row> measure_footprint(const std::vector<Entrant>& stores);

}  // namespace cairn::embedded
