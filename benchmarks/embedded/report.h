// The results as a Markdown table and as JSON. A figure is the median over the rounds, and a ratio
// is the median of each round's ratio to LevelDB.
#pragma once

#include <ostream>
#include <vector>

#include "benchmarks/embedded/measure.h"

namespace cairn::embedded {

void write_table(std::ostream& out, const Plan& plan, const std::vector<Row>& rows);
void write_json(std::ostream& out, const Plan& plan, const std::vector<Row>& rows);

}  // namespace cairn::embedded
