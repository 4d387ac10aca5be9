// Numbers and dates as text, whatever locale and time zone the program has set.
#pragma once

#include <cstdint>
#include <string>

namespace cairn::kv {

/// Returns the number with `digits` digits after a decimal point.
[[nodiscard]] std::string fixed_text(double number, int digits);
/// Appends a time such as 2026-01-31T08:15:00.250Z, given in milliseconds since 1970.
void append_utc_time(std::string& out, std::uint64_t wall_ms);

}  // namespace cairn::kv
