// Lower-case hexadecimal text, as cursors, tokens, hashes and trace ids have it.
#pragma once

#include <array>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::kv {

inline constexpr std::string_view kHexDigits = "0123456789abcdef";

/// Returns `number` as 16 hexadecimal digits, with leading zeros. It is inline because kvlab links
/// no library.
[[nodiscard]] inline std::string padded_hex(std::uint64_t number) {
  std::array<char, 16> digits{};
  char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), number, 16).ptr;
  const std::string text(digits.data(), end);
  return std::string(digits.size() - text.size(), '0') + text;
}

[[nodiscard]] std::string encode_hex(std::string_view bytes);
/// Accepts only what encode_hex writes.
[[nodiscard]] std::optional<std::string> decode_hex(std::string_view text);

}  // namespace cairn::kv
