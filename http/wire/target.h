// The request target: path, query, percent decoding. In a path "+" is a plus; in a query it is a
// blank, as forms and most clients write one, and "%2B" is a plus.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::http {

using Query = std::vector<std::pair<std::string, std::string>>;

/// "a=1+2&b" → {("a","1 2"), ("b","")}. None if an escape is broken, a name is empty or comes
/// twice, or there are more than 32 parameters.
[[nodiscard]] std::optional<Query> parse_query(std::string_view text);

struct Target {
  std::string_view path;   // raw
  std::string_view query;  // raw, without "?"
};
/// Splits at the first "?".
[[nodiscard]] Target split_target(std::string_view target) noexcept;

/// Says whether the text is UTF-8, and has no byte that a target must percent-encode.
[[nodiscard]] bool has_only_target_bytes(std::string_view text) noexcept;

}  // namespace cairn::http
