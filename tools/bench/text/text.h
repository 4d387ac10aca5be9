// Numbers out of words, and into them.
#pragma once

#include <array>
#include <cmath>
#include <cstdio>
#include <string>

namespace cairn::tools::bench {

[[nodiscard]] inline std::string fixed(double value, int digits) {
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "%.*f", digits, value);
  return text.data();
}

/// Returns a size in the unit that reads best: "512 B", "18.2 MiB".
[[nodiscard]] inline std::string format_size(double bytes) {
  constexpr std::array kUnits{" B", " KiB", " MiB", " GiB", " TiB"};
  std::size_t unit = 0;
  for (; bytes >= 1024 && unit + 1 < kUnits.size(); ++unit) bytes /= 1024;
  return fixed(bytes, unit == 0 ? 0 : 1) + kUnits[unit];
}

}  // namespace cairn::tools::bench
