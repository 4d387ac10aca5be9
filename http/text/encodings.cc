#include "http/text/encodings.h"

#include <kj/encoding.h>

#include <algorithm>
#include <boost/algorithm/hex.hpp>
#include <boost/locale/utf.hpp>
#include <cstddef>
#include <iterator>

namespace cairn::http {
namespace {

using Utf8Traits = boost::locale::utf::utf_traits<char>;

kj::ArrayPtr<const char> kj_chars(std::string_view text) {
  return {text.data(), text.size()};
}

std::optional<std::string> bytes_if_valid(const kj::EncodingResult<kj::Array<kj::byte>>& decoded) {
  if (decoded.hadErrors) return std::nullopt;
  return std::string(decoded.asChars().begin(), decoded.size());
}

void append_kj_text(std::string& out, const kj::String& text) {
  out.append(text.cStr(), text.size());
}

}  // namespace

void append_base64(std::string& out, std::string_view bytes) {
  append_kj_text(out, kj::encodeBase64(kj_chars(bytes).asBytes()));
}

std::string encode_base64(std::string_view bytes) {
  std::string out;
  append_base64(out, bytes);
  return out;
}

void append_base64url(std::string& out, std::string_view bytes) {
  append_kj_text(out, kj::encodeBase64Url(kj_chars(bytes).asBytes()));
}

std::optional<std::string> decode_loose_base64(std::string text) {
  for (char& c : text) c = c == '-' ? '+' : c == '_' ? '/' : c;
  auto bytes = bytes_if_valid(kj::decodeBase64(kj_chars(text)));
  // KJ skips blanks, so a text with one has more characters than its bytes need.
  if (bytes && text.find_last_not_of('=') + 1 != (4 * bytes->size() + 2) / 3) return std::nullopt;
  return bytes;
}

std::optional<std::string> decode_base64(std::string_view text) {
  auto bytes = decode_loose_base64(std::string(text));
  if (!bytes || bytes->size() % 3 == 0) return bytes;
  // The spare bits are in the last character, so it must be the one that the encoder writes.
  const std::string_view tail = std::string_view(*bytes).substr(bytes->size() / 3 * 3);
  if (encode_base64(tail)[tail.size()] != text[text.find_last_not_of('=')]) return std::nullopt;
  return bytes;
}

std::optional<std::string> decode_base64url(std::string_view text) {
  if (std::ranges::any_of(text, [](char c) { return c == '+' || c == '/' || c == '='; }))
    return std::nullopt;
  return decode_base64(text);
}

std::optional<std::string> decode_padded_base64(std::string_view text) {
  if (text.size() % 4 != 0 || text.find('-') != text.npos || text.find('_') != text.npos)
    return std::nullopt;
  return decode_loose_base64(std::string(text));
}

/// kj::encodeHex would allocate for each byte.
void append_hex(std::string& out, unsigned char byte) {
  boost::algorithm::hex_lower(&byte, &byte + 1, std::back_inserter(out));
}

void append_percent_encoded(std::string& out, std::string_view bytes) {
  append_kj_text(out, kj::encodeUriComponent(kj_chars(bytes)));
}

std::optional<std::string> percent_decode(std::string_view text) {
  if (!text.contains('%')) return std::string(text);
  return bytes_if_valid(kj::decodeBinaryUriComponent(kj_chars(text)));
}

void append_utf8(std::string& out, char32_t code) {
  Utf8Traits::encode(code, std::back_inserter(out));
}

char32_t first_code_point(std::string_view text) {
  const char* next = text.data();
  return Utf8Traits::decode(next, text.data() + text.size());
}

std::string decode_utf16(std::string_view bytes, bool is_big_endian) {
  const std::size_t high = is_big_endian ? 0 : 1;
  std::u16string units(bytes.size() / 2, 0);
  for (std::size_t i = 0; i < units.size(); ++i)
    units[i] = static_cast<char16_t>(static_cast<unsigned char>(bytes[2 * i + high]) << 8 |
                                     static_cast<unsigned char>(bytes[2 * i + 1 - high]));
  std::string text;
  append_kj_text(text, kj::decodeUtf16({units.data(), units.size()}));
  if (bytes.size() % 2 != 0) text += '\xff';
  return text;
}

}  // namespace cairn::http
