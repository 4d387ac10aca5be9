// Text files as editors save them. The functions are inline so that kvsim and kvlab, which link
// nothing else of this folder, read their files in the same way.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "http/text/json_text.h"

namespace cairn::tools {
namespace file_text_detail {

/// Returns nothing for half a unit or half a surrogate pair, which would otherwise be lost.
inline std::optional<std::string> from_utf16(std::string_view bytes, bool big_endian) {
  if (bytes.size() % 2 != 0) return std::nullopt;
  const auto unit_at = [&](std::size_t at) {
    const unsigned first = static_cast<unsigned char>(bytes[at]);
    const unsigned second = static_cast<unsigned char>(bytes[at + 1]);
    return big_endian ? first << 8 | second : second << 8 | first;
  };
  std::string out;
  for (std::size_t at = 0; at < bytes.size(); at += 2) {
    unsigned code = unit_at(at);
    if ((code & 0xf800) == 0xd800) {
      at += 2;
      if (code >= 0xdc00 || at == bytes.size() || (unit_at(at) & 0xfc00) != 0xdc00)
        return std::nullopt;
      code = 0x10000 + ((code & 0x3ff) << 10 | (unit_at(at) & 0x3ff));
    }
    http::append_utf8(out, code);
  }
  return out;
}

inline void make_line_ends_plain(std::string& text) {
  std::size_t to = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool ends = text[i] == '\r';
    if (ends && i + 1 < text.size() && text[i + 1] == '\n') continue;
    text[to++] = ends ? '\n' : text[i];
  }
  text.resize(to);
}

}  // namespace file_text_detail

/// The text of a file as UTF-8 with "\n" at its line ends and without a byte-order mark. Reads
/// UTF-8, and UTF-16 that shows itself by its mark or by ASCII at its beginning. Bytes that are
/// neither stay as they are, for the parser to name.
[[nodiscard]] inline std::string plain_file_text(std::string bytes) {
  constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";
  const bool little = bytes.starts_with("\xff\xfe");
  const bool big = bytes.starts_with("\xfe\xff");
  // ASCII in UTF-16 has a zero in every pair, and no text has one otherwise.
  const bool unmarked = !little && !big && bytes.size() >= 2 && (bytes[0] == 0) != (bytes[1] == 0);
  if (little || big || unmarked) {
    auto text = file_text_detail::from_utf16(bytes, big || (unmarked && bytes[0] == 0));
    if (text) bytes = std::move(*text);
  }
  if (bytes.starts_with(kUtf8Mark)) bytes.erase(0, kUtf8Mark.size());
  file_text_detail::make_line_ends_plain(bytes);
  return bytes;
}

}  // namespace cairn::tools
