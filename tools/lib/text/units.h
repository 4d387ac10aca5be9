// Numbers, sizes and durations as people write them: 10000, 64MiB, 50ms.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::tools {

[[nodiscard]] std::optional<std::uint64_t> parse_number(std::string_view text);
/// Nothing but the number; not negative, finite.
[[nodiscard]] std::optional<double> parse_decimal(std::string_view text);
/// Reads a decimal that may end with k, M or G, in either case, for the powers of `thousand`.
[[nodiscard]] std::optional<double> parse_scaled(std::string_view text, double thousand = 1000);
/// Likewise, if the text has such a suffix and comes to a whole number.
[[nodiscard]] std::optional<std::uint64_t> parse_suffixed(std::string_view text,
                                                          double thousand = 1000);
/// Reads what http::read_size() does: 4096, 64MiB, 1GB.
[[nodiscard]] std::optional<std::uint64_t> parse_bytes(std::string_view text);
/// Reads what http::read_duration() does, if it comes to whole milliseconds: 50ms, 1h30m, 7d. Only
/// 0 needs no unit.
[[nodiscard]] std::optional<std::chrono::milliseconds> parse_duration(std::string_view text);

/// In the largest unit that leaves a whole number: 64MiB, 1500ms.
[[nodiscard]] std::string format_bytes(std::uint64_t bytes);
[[nodiscard]] std::string format_duration(std::chrono::milliseconds duration);
/// For people: rounded down to its two largest units, as in 59m1s, 2d3h, 8.4s or 350ms.
[[nodiscard]] std::string format_rough_duration(std::chrono::milliseconds duration);

/// 16 hexadecimal digits, as ids of clusters and backups are shown.
[[nodiscard]] std::string format_id(std::uint64_t id);

/// Without spaces, tabs and line ends at either end.
[[nodiscard]] std::string_view without_blanks(std::string_view text);
/// The parts between commas without the blanks around them; empty ones do not count.
[[nodiscard]] std::vector<std::string> split_list(std::string_view text);

struct MemberAddress {
  std::uint64_t id = 0;  // 1 .. 2^32 - 1
  std::string peer;      // "host:port"
};
/// "1=10.0.0.1:9001", also with blanks around the "=".
[[nodiscard]] std::optional<MemberAddress> parse_member(std::string_view text);

}  // namespace cairn::tools
