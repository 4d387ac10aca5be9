#include "tools/lib/text/plain_text.h"

#include <algorithm>
#include <array>
#include <cstdio>

#include "http/text/encodings.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools {
namespace {

/// The character that the text begins with; one byte where it is no UTF-8.
std::string_view first_character(std::string_view text) {
  return text.substr(0, std::max<std::size_t>(utf8_length(text), 1));
}

bool is_full_width(char32_t c) {
  return c >= 0xff01 && c <= 0xff5e;
}

/// Says whether it is one of the blanks, dashes, quotes, wide forms and invisible marks that
/// keyboards, editors and web pages put in place of ASCII.
bool is_look_alike(char32_t c) {
  return c == 0xa0 || (c >= 0x2000 && c <= 0x2015) || (c >= 0x2018 && c <= 0x201f) ||
         (c >= 0x202a && c <= 0x202f) || c == 0x205f || c == 0x2060 || c == 0x2212 || c == 0x3000 ||
         c == 0xfeff || is_full_width(c);
}

}  // namespace

std::optional<std::string> look_alike_in(std::string_view text) {
  for (; !text.empty(); text.remove_prefix(first_character(text).size())) {
    const char32_t code = http::first_code_point(text);
    if (!is_look_alike(code)) continue;
    std::array<char, 16> number{};
    std::snprintf(number.data(), number.size(), "U+%04X", static_cast<unsigned>(code));
    return "it has " + printable(first_character(text)) + " (" + number.data() +
           "), which is not ASCII; retype it";
  }
  return std::nullopt;
}

std::string typographic_in(std::string_view line) {
  if (!http::is_utf8(line)) return "; save the file as UTF-8";
  const auto found = look_alike_in(line);
  return found ? "; " + *found : "";
}

std::string_view unquoted(std::string_view text) {
  text = without_blanks(text);
  if (text.size() < 2 || (text.front() != '"' && text.front() != '\'')) return text;
  // "a","b" is no text in quotes, but two.
  if (text.find(text.front(), 1) != text.size() - 1) return text;
  return without_blanks(text.substr(1, text.size() - 2));
}

std::string plain_title(std::string_view text) {
  std::string title;
  for (; !text.empty(); text.remove_prefix(first_character(text).size())) {
    const char32_t code = http::first_code_point(text);
    if (is_full_width(code))
      title += static_cast<char>(code - 0xff01 + '!');
    else
      title += is_look_alike(code) ? " " : first_character(text);
  }
  return std::string(unquoted(title));
}

std::vector<std::string> plain_words(std::string_view text) {
  std::vector<std::string> words;
  for (const std::string& part : split_list(unquoted(text))) {
    const std::string_view word = unquoted(part);
    if (!word.empty()) words.emplace_back(word);
  }
  return words;
}

}  // namespace cairn::tools
