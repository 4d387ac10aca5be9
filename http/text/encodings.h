// Base64, hex, percent coding and Unicode's encodings, as KJ and Boost provide them.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace cairn::http {

/// With padding, RFC 4648 section 4.
void append_base64(std::string& out, std::string_view bytes);
[[nodiscard]] std::string encode_base64(std::string_view bytes);
/// Without padding, RFC 4648 section 5: needs no escaping in a query.
void append_base64url(std::string& out, std::string_view bytes);
/// Accepts both alphabets, with or without padding, and ignores spare bits at the end.
[[nodiscard]] std::optional<std::string> decode_loose_base64(std::string text);
/// Also refuses spare bits that are not zero.
[[nodiscard]] std::optional<std::string> decode_base64(std::string_view text);
/// Exactly what append_base64url writes; anything else is refused.
[[nodiscard]] std::optional<std::string> decode_base64url(std::string_view text);
/// Accepts only the alphabet and the padding of append_base64, and ignores spare bits at the end.
[[nodiscard]] std::optional<std::string> decode_padded_base64(std::string_view text);

inline constexpr std::string_view kHexDigits = "0123456789abcdef";
void append_hex(std::string& out, unsigned char byte);

/// Escapes all bytes but letters, digits and -_.!~*'(), as JavaScript's encodeURIComponent does.
void append_percent_encoded(std::string& out, std::string_view bytes);
/// Percent-decodes exactly once, to bytes. None if a "%" is not followed by two hex digits.
[[nodiscard]] std::optional<std::string> percent_decode(std::string_view text);

void append_utf8(std::string& out, char32_t code);
/// Returns the first character of UTF-8 text, or a number past U+10FFFF if there is none.
[[nodiscard]] char32_t first_code_point(std::string_view text);
/// Returns UTF-8. Half a unit or half a surrogate pair comes out as bytes that are not UTF-8.
[[nodiscard]] std::string decode_utf16(std::string_view bytes, bool is_big_endian);

}  // namespace cairn::http
