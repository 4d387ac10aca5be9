// Hexadecimal digits, for the servers and the programs.
#pragma once

#include <string>
#include <string_view>

namespace cairn::http {

inline constexpr std::string_view kHexDigits = "0123456789abcdef";

inline void append_hex(std::string& out, unsigned char byte) {
  out.append({kHexDigits[byte >> 4], kHexDigits[byte & 15]});
}

inline void append_percent_escape(std::string& out, unsigned char byte) {
  constexpr std::string_view kUpper = "0123456789ABCDEF";
  out.append({'%', kUpper[byte >> 4], kUpper[byte & 15]});
}

/// -1: not one.
constexpr int hex_digit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

}  // namespace cairn::http
