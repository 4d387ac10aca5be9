#include "kv/command/util/plain_text.h"

#include <array>
#include <charconv>
#include <chrono>
#include <cstddef>
#include <system_error>

namespace cairn::kv {

std::string fixed_text(double number, int digits) {
  std::array<char, 48> text{};
  const auto [end, error] = std::to_chars(text.data(), text.data() + text.size(), number,
                                          std::chars_format::fixed, digits);
  return {text.data(), error == std::errc() ? end : text.data()};
}

void append_utc_time(std::string& out, std::uint64_t wall_ms) {
  constexpr std::uint64_t kDayMs = 86'400'000;
  const std::chrono::year_month_day date{
      std::chrono::sys_days(std::chrono::days(wall_ms / kDayMs))};
  const std::uint64_t ms = wall_ms % kDayMs;
  const auto part = [&out](std::uint64_t value, std::size_t width, char after) {
    const std::string digits = std::to_string(value);
    if (digits.size() < width) out.append(width - digits.size(), '0');
    out.append(digits).push_back(after);
  };
  part(static_cast<std::uint64_t>(static_cast<int>(date.year())), 4, '-');
  part(static_cast<unsigned>(date.month()), 2, '-');
  part(static_cast<unsigned>(date.day()), 2, 'T');
  part(ms / 3'600'000, 2, ':');
  part(ms / 60'000 % 60, 2, ':');
  part(ms / 1000 % 60, 2, '.');
  part(ms % 1000, 3, 'Z');
}

}  // namespace cairn::kv
