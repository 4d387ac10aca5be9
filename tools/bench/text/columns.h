// Figures in columns.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

namespace cairn::tools::bench {

using Row = std::vector<std::string>;

/// Aligns the first column to the left and the others to the right, so that magnitudes can be
/// compared at a glance. The cells are ASCII.
[[nodiscard]] inline std::string in_columns(const std::vector<Row>& rows) {
  std::vector<std::size_t> widths;
  for (const Row& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string out;
  for (const Row& row : rows) {
    std::string line;
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::string padding(widths[i] - row[i].size(), ' ');
      line += i == 0 ? row[i] + padding : "  " + padding + row[i];
    }
    out += line.substr(0, line.find_last_not_of(' ') + 1) + '\n';
  }
  return out;
}

}  // namespace cairn::tools::bench
