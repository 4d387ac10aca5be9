// Reads the arguments of the embedded benchmarks.
#pragma once

#include <charconv>
#include <cstdint>
#include <stdexcept>
#include <string>

namespace cairn::embedded {

inline std::uint32_t positive_number(const std::string& text) {
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size() || number == 0)
    throw std::invalid_argument("'" + text + "' is not a positive number");
  return number;
}

}  // namespace cairn::embedded
