// Text files as editors save them.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "http/text/encodings.h"
#include "http/text/json_text.h"

namespace cairn::tools {

/// Returns UTF-8 text with "\n" at its line ends and without a byte-order mark. It is inline
/// because kvlab links no library.
[[nodiscard]] inline std::string plain_utf8_text(std::string text) {
  constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";
  std::size_t to = 0;
  for (std::size_t i = text.starts_with(kUtf8Mark) ? kUtf8Mark.size() : 0; i < text.size(); ++i) {
    const bool ends = text[i] == '\r';
    if (ends && i + 1 < text.size() && text[i + 1] == '\n') continue;
    text[to++] = ends ? '\n' : text[i];
  }
  text.resize(to);
  return text;
}

/// Also reads UTF-16 that has its mark. Other bytes stay as they are, for the parser to name.
[[nodiscard]] inline std::string plain_file_text(std::string bytes) {
  if (bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff")) {
    std::string text = http::decode_utf16(bytes, bytes[0] == '\xfe');
    if (http::is_utf8(text)) bytes = std::move(text);
  }
  return plain_utf8_text(std::move(bytes));
}

}  // namespace cairn::tools
