#include "tools/lib/output/progress_line.h"

#include <unistd.h>

#include <array>
#include <cstdio>
#include <utility>

#include "tools/lib/output/console.h"

namespace cairn::tools {

std::string mebibytes(std::uint64_t bytes) {
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.1f MiB", static_cast<double>(bytes) / (1u << 20));
  return text.data();
}

ProgressLine::ProgressLine(std::string what)
    : what_(std::move(what)), on_(::isatty(STDERR_FILENO) == 1) {}

ProgressLine::~ProgressLine() {
  if (shown_) say("");
}

void ProgressLine::show(std::uint64_t done, std::uint64_t total) {
  const auto now = std::chrono::steady_clock::now();
  if (!on_ || now < next_) return;
  next_ = now + std::chrono::milliseconds(200);
  shown_ = true;
  const std::string of = total == 0 ? "" : " of " + mebibytes(total);
  standard_error().write("\r" + what_ + " " + mebibytes(done) + of + " ");
}

}  // namespace cairn::tools
