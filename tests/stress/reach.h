// Counts how many lives have met each rare path, over all processes of a test.
#pragma once

#include <ostream>
#include <string_view>

namespace cairn::stress {

/// Call it before the first fork.
void begin_counting_paths();
/// Counts this life for the path of that name or metric, if the table has one. Any thread may call
/// it.
void reach(std::string_view sign);
/// Prints the table, and returns whether each path was met.
bool print_paths(std::ostream& out);

}  // namespace cairn::stress
