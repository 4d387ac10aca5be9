// What the system says of this process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"

namespace cairn::kv {

/// How many more files this process may open; where that cannot be told, enough.
[[nodiscard]] std::size_t files_left();

/// Processor time, memory, files and start time, under the names that Prometheus' own clients use.
void add_process_metrics(std::vector<Sample>& out);

}  // namespace cairn::kv
