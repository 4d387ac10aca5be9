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
/// has `descriptors` available. Of a few, most stay for the log, the peers and the program.
[[nodiscard]] constexpr std::size_t table_descriptors_of(std::size_t descriptors) {
  constexpr std::size_t kSpared = 128, kLeast = 16, kUsual = 512;
  const std::size_t half = (descriptors - std::min(descriptors, kSpared)) / 2;
  return std::max(descriptors / 8, std::clamp(half, kLeast, kUsual));
}

/// The descriptors that one store may use for its tables and value files. It opens them only when
/// it needs them, so a later store must not count them as available.
class TableDescriptors {
 public:
  TableDescriptors();
  ~TableDescriptors();
  TableDescriptors(const TableDescriptors&) = delete;
  TableDescriptors& operator=(const TableDescriptors&) = delete;

  [[nodiscard]] std::size_t count() const { return count_; }

 private:
  std::size_t count_ = 0;
};

/// Adds the metrics of this process: CPU time, memory, open files and start time. They have the
/// names that Prometheus' own client libraries use.
void add_process_metrics(std::vector<Sample>& out);

}  // namespace cairn::kv
