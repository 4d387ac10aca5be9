// Durations and points in time as requests and answers write them. Pure.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::http {

using WallTime = std::chrono::sys_time<std::chrono::milliseconds>;

/// Reads what read_duration() of quantities.h does, or a bare number of seconds. Parts of a
/// millisecond are rounded up.
[[nodiscard]] std::optional<std::chrono::milliseconds> parse_duration(std::string_view text);

/// Reads a time of RFC 3339, or a duration before `now` such as "-10m". A blank before the offset
/// stands for "+", because that is what an unescaped "+" becomes in a query. The offset may also be
/// "+0100", "+01" or "UTC", and the time may lack its separators, as in "20261220T100000Z".
[[nodiscard]] std::optional<WallTime> parse_time(std::string_view text, WallTime now);

/// Appends a number of seconds, with decimals only where it needs them.
void append_seconds(std::string& out, std::chrono::milliseconds duration);
/// Appends a number of milliseconds, with decimals only where it needs them.
void append_milliseconds(std::string& out, std::chrono::microseconds duration);

}  // namespace cairn::http
