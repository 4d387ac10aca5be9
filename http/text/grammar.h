// The bytes that HTTP's grammar speaks of (RFC 9110, 5.5 and 5.6). Pure.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

namespace cairn::http {

namespace grammar {

constexpr std::array<bool, 256> head_bytes() {
  std::array<bool, 256> t{};
  for (std::size_t c = 0x20; c < 256; ++c) t[c] = c != 0x7F;
  t['\t'] = true;
  return t;
}
inline constexpr std::array<bool, 256> kHeadByte = head_bytes();

constexpr std::array<bool, 256> token_bytes() {
  std::array<bool, 256> t{};
  for (std::size_t c = '0'; c <= '9'; ++c) t[c] = true;
  for (std::size_t c = 'a'; c <= 'z'; ++c) t[c] = true;
  for (std::size_t c = 'A'; c <= 'Z'; ++c) t[c] = true;
  for (const char c :
       {'!', '#', '$', '%', '&', '\'', '*', '+', '-', '.', '^', '_', '`', '|', '~'}) {
    t[static_cast<unsigned char>(c)] = true;
  }
  return t;
}
inline constexpr std::array<bool, 256> kTokenByte = token_bytes();

}  // namespace grammar

/// May stand in a head or trailer besides CR and LF.
constexpr bool is_head_byte(char c) {
  return grammar::kHeadByte[static_cast<unsigned char>(c)];
}

constexpr bool is_token_byte(char c) {
  return grammar::kTokenByte[static_cast<unsigned char>(c)];
}

constexpr bool is_blank(char c) {
  return c == ' ' || c == '\t';
}

/// Without the blanks at its ends.
constexpr std::string_view trim(std::string_view text) {
  while (!text.empty() && is_blank(text.front())) text.remove_prefix(1);
  while (!text.empty() && is_blank(text.back())) text.remove_suffix(1);
  return text;
}

}  // namespace cairn::http
