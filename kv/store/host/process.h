// The resource usage and limits of this process.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "cairn/kv/item.h"
#include "cairn/kv/members.h"

namespace cairn::kv {

/// Returns how many more files this process may open, or SIZE_MAX if that is unknown.
[[nodiscard]] std::size_t files_left();

/// Returns how many file descriptors a node may use for its tables and value files, if the process
/// has `descriptors` available.
[[nodiscard]] constexpr std::size_t table_descriptors_of(std::size_t descriptors) {
  return std::max<std::size_t>(descriptors / 8, 512);
}

/// Adds the metrics of this process: CPU time, memory, open files and start time. They have the
/// names that Prometheus' own client libraries use.
void add_process_metrics(std::vector<Sample>& out);

}  // namespace cairn::kv
