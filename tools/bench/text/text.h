// Numbers out of words, and into them.
#pragma once

#include <array>
#include <charconv>
#include <cmath>
#include <cstdio>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::tools::bench {

[[nodiscard]] inline std::string fixed(double value, int digits) {
  std::array<char, 64> text{};
  std::snprintf(text.data(), text.size(), "%.*f", digits, value);
  return text.data();
}

/// Nothing but the number; not negative, finite.
[[nodiscard]] inline std::optional<double> parse_decimal(std::string_view text) {
  double value = 0;
  const auto [end, error] =
      std::from_chars(text.data(), text.data() + text.size(), value, std::chars_format::fixed);
  if (error != std::errc() || end != text.data() + text.size() || text.empty()) return std::nullopt;
  if (!std::isfinite(value) || value < 0) return std::nullopt;
  return value;
}

/// Reads a decimal that may end with k, M or G, in either case, for the powers of `thousand`.
[[nodiscard]] inline std::optional<double> parse_scaled(std::string_view text,
                                                        double thousand = 1000) {
  const std::size_t suffix =
      text.empty() ? text.npos : std::string_view("kKmMgG").find(text.back());
  if (suffix == text.npos) return parse_decimal(text);
  auto value = parse_decimal(text.substr(0, text.size() - 1));
  for (std::size_t power = 0; value && power <= suffix / 2; ++power) *value *= thousand;
  return value;
}

/// Returns a size in the unit that reads best: "512 B", "18.2 MiB".
[[nodiscard]] inline std::string format_size(double bytes) {
  constexpr std::array kUnits{" B", " KiB", " MiB", " GiB", " TiB"};
  std::size_t unit = 0;
  for (; bytes >= 1024 && unit + 1 < kUnits.size(); ++unit) bytes /= 1024;
  return fixed(bytes, unit == 0 ? 0 : 1) + kUnits[unit];
}

}  // namespace cairn::tools::bench
