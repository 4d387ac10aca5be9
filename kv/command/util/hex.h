// Lower-case hexadecimal text, as cursors, tokens, hashes and trace ids have it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::kv {

inline constexpr std::string_view kHexDigits = "0123456789abcdef";

/// Returns `number` as 16 hexadecimal digits, with leading zeros.
[[nodiscard]] inline std::string padded_hex(std::uint64_t number) {
  std::string text(16, '0');
  for (std::size_t i = text.size(); number != 0; number >>= 4) text[--i] = kHexDigits[number & 15];
  return text;
}

[[nodiscard]] inline std::string encode_hex(std::string_view bytes) {
  std::string text(2 * bytes.size(), '0');
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    const auto byte = static_cast<unsigned char>(bytes[i]);
    text[2 * i] = kHexDigits[byte >> 4];
    text[2 * i + 1] = kHexDigits[byte & 15];
  }
  return text;
}

[[nodiscard]] inline std::optional<std::string> decode_hex(std::string_view text) {
  if (text.size() % 2 != 0) return std::nullopt;
  std::string bytes;
  for (std::size_t i = 0; i < text.size(); i += 2) {
    const std::size_t high = kHexDigits.find(text[i]);
    const std::size_t low = kHexDigits.find(text[i + 1]);
    if (high == std::string_view::npos || low == std::string_view::npos) return std::nullopt;
    bytes.push_back(static_cast<char>(high << 4 | low));
  }
  return bytes;
}

}  // namespace cairn::kv
