#include "http/text/json_text.h"

#include <array>
#include <bit>
#include <cstring>

#include "http/text/encodings.h"

namespace cairn::http {
namespace {

constexpr auto kDigitPairs = [] {
  std::array<std::array<char, 2>, 100> pairs{};
  for (std::size_t i = 0; i < pairs.size(); ++i)
    pairs[i] = {kHexDigits[i / 10], kHexDigits[i % 10]};
  return pairs;
}();

bool is_tail(unsigned char c) {
  return (c & 0xC0) == 0x80;
}

// Length of the UTF-8 sequence at `p` (of `n` bytes), 0 if there is none.
std::size_t sequence(const unsigned char* p, std::size_t n) {
  const unsigned char c = p[0];
  if (c < 0x80) return 1;
  if (c < 0xC2) return 0;
  if (c < 0xE0) return n >= 2 && is_tail(p[1]) ? 2 : 0;
  if (c < 0xF0) {
    if (n < 3 || !is_tail(p[1]) || !is_tail(p[2])) return 0;
    if (c == 0xE0 && p[1] < 0xA0) return 0;
    if (c == 0xED && p[1] > 0x9F) return 0;
    return 3;
  }
  if (c > 0xF4 || n < 4 || !is_tail(p[1]) || !is_tail(p[2]) || !is_tail(p[3])) return 0;
  if (c == 0xF0 && p[1] < 0x90) return 0;
  if (c == 0xF4 && p[1] > 0x8F) return 0;
  return 4;
}

// Bytes that stand in a JSON string as they are (ASCII only; the rest is looked at).
constexpr std::array<bool, 256> plain_bytes() {
  std::array<bool, 256> t{};
  for (int c = 0x20; c < 0x7F; ++c) t[static_cast<std::size_t>(c)] = c != '"' && c != '\\';
  return t;
}
constexpr std::array<bool, 256> kPlain = plain_bytes();

/// Returns a word whose first high bit is that of the first of eight bytes that is not plain. Each
/// term has a high bit where a byte is not ASCII, DEL, below a space, a quote or a backslash; a
/// byte may carry into a later one, but then has its own.
std::uint64_t odd_bytes(std::uint64_t word) {
  constexpr std::uint64_t kEach = 0x0101010101010101u;
  const std::uint64_t odd = word | (word + kEach) | (word - kEach * 0x20) |
                            ((word ^ (kEach * '"')) - kEach) | ((word ^ (kEach * '\\')) - kEach);
  return odd & (kEach * 0x80);
}

/// How many bytes from `p` on are plain.
std::size_t plain_run(const unsigned char* p, std::size_t n) {
  std::size_t i = 0;
  for (std::uint64_t word; n - i >= sizeof word; i += sizeof word) {
    std::memcpy(&word, p + i, sizeof word);
    const std::uint64_t odd = odd_bytes(word);
    if (odd == 0) continue;
    if constexpr (std::endian::native != std::endian::little) break;
    return i + static_cast<std::size_t>(std::countr_zero(odd)) / 8;
  }
  while (i < n && kPlain[p[i]]) ++i;
  return i;
}

void append_escaped(std::string& out, unsigned char c) {
  switch (c) {
    case '"':
      out += "\\\"";
      return;
    case '\\':
      out += "\\\\";
      return;
    case '\n':
      out += "\\n";
      return;
    case '\r':
      out += "\\r";
      return;
    case '\t':
      out += "\\t";
      return;
    default:
      out += "\\u00";
      append_hex(out, c);
  }
}

}  // namespace

bool is_utf8(std::string_view bytes) noexcept {
  const auto* p = reinterpret_cast<const unsigned char*>(bytes.data());
  std::size_t n = bytes.size();
  while (n > 0) {
    while (n >= 8) {
      std::uint64_t word;
      std::memcpy(&word, p, 8);
      if ((word & 0x8080808080808080u) != 0) break;
      p += 8;
      n -= 8;
    }
    if (n == 0) break;
    const std::size_t length = sequence(p, n);
    if (length == 0) return false;
    p += length;
    n -= length;
  }
  return true;
}

std::size_t utf8_length(std::string_view text) {
  if (text.empty()) return 0;
  return sequence(reinterpret_cast<const unsigned char*>(text.data()), text.size());
}

std::size_t plain_prefix_size(std::string_view text) noexcept {
  return plain_run(reinterpret_cast<const unsigned char*>(text.data()), text.size());
}

std::string printable(std::string_view name) {
  std::string out(name.substr(0, 40));
  for (char& c : out) {
    if (c < 0x20 || c >= 0x7F) c = '?';
  }
  return out;
}

void append_json_string(std::string& out, std::string_view text) {
  out += '"';
  const auto* p = reinterpret_cast<const unsigned char*>(text.data());
  const std::size_t n = text.size();
  std::size_t i = 0;
  while (i < n) {
    const std::size_t from = i;
    i += plain_run(p + i, n - i);
    out.append(text, from, i - from);
    if (i == n) break;
    if (p[i] < 0x80) {
      append_escaped(out, p[i++]);
      continue;
    }
    const std::size_t length = sequence(p + i, n - i);
    if (length == 0) {
      out += "\xEF\xBF\xBD";
      ++i;
    } else {
      out.append(text, i, length);
      i += length;
    }
  }
  out += '"';
}

void append_json_bytes(std::string& out, std::string_view name, std::string_view bytes) {
  out += '"';
  out += name;
  if (is_utf8(bytes)) {
    out += "\":";
    append_json_string(out, bytes);
  } else {
    out += "_base64\":\"";
    append_base64(out, bytes);
    out += '"';
  }
}

/// An answer has several long revisions, and std::to_chars would first count the digits of each.
void append_number(std::string& out, std::uint64_t n) {
  char text[20];
  char* const end = text + sizeof text;
  char* begin = end;
  do {
    begin -= 2;
    std::memcpy(begin, kDigitPairs[n % 100].data(), 2);
    n /= 100;
  } while (n != 0);
  if (*begin == '0') ++begin;
  out.append(begin, static_cast<std::size_t>(end - begin));
}

void append_number_or_null(std::string& out, std::uint64_t n) {
  if (n == 0) {
    out += "null";
  } else {
    append_number(out, n);
  }
}

void append_signed(std::string& out, std::int64_t n) {
  if (n < 0) out += '-';
  append_number(out, n < 0 ? -static_cast<std::uint64_t>(n) : static_cast<std::uint64_t>(n));
}

void append_number_string(std::string& out, std::uint64_t n) {
  out += '"';
  append_number(out, n);
  out += '"';
}

}  // namespace cairn::http
