// How far a long command is, for somebody who watches.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

namespace cairn::tools {

/// "12.5 MiB"
[[nodiscard]] std::string mebibytes(std::uint64_t bytes);

/// One line of a terminal on stderr, written over and over; silent where stderr is none.
class ProgressLine {
 public:
  explicit ProgressLine(std::string what);
  ~ProgressLine();
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;

  /// `total` 0: not known.
  void show(std::uint64_t done, std::uint64_t total);

 private:
  const std::string what_;
  const bool on_;
  bool shown_ = false;
  std::chrono::steady_clock::time_point next_{};
};

}  // namespace cairn::tools
