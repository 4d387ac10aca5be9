#include "tools/lib/text/plain_text.h"

#include <algorithm>

#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools {
namespace {

constexpr char kNoForm = '\x80';  // where a character has no ASCII form

/// The character that the text begins with; one byte where it is no UTF-8.
std::string_view first_character(std::string_view text) {
  return text.substr(0, std::max<std::size_t>(utf8_length(text), 1));
}

/// The ASCII character that keyboards, editors and web pages have made this one of. 0: it is
/// invisible and means nothing.
char ascii_form(std::string_view character) {
  if (character.size() == 1 || character.size() > 3) return kNoForm;
  const auto bits = [&](std::size_t i, unsigned mask) {
    return static_cast<unsigned char>(character[i]) & mask;
  };
  const unsigned c = character.size() == 2
                         ? bits(0, 0x1f) << 6 | bits(1, 0x3f)
                         : bits(0, 0x0f) << 12 | bits(1, 0x3f) << 6 | bits(2, 0x3f);
  const auto within = [c](unsigned first, unsigned last) { return c >= first && c <= last; };
  if (within(0xff01, 0xff5e)) return static_cast<char>(c - 0xff01 + '!');  // full-width
  if (c == 0xa0 || c == 0x202f || c == 0x205f || c == 0x3000 || within(0x2000, 0x200a)) return ' ';
  if (within(0x200b, 0x200f) || c == 0x2060 || c == 0xfeff || within(0x202a, 0x202e)) return 0;
  if (within(0x2010, 0x2015) || c == 0x2212) return '-';
  if (within(0x2018, 0x201b)) return '\'';
  if (within(0x201c, 0x201f)) return '"';
  return kNoForm;
}

std::string with_ascii_forms(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    const std::string_view character = first_character(text);
    const char form = ascii_form(character);
    if (form == kNoForm) {
      out += character;
    } else if (form != 0) {
      out += form;
    }
    text.remove_prefix(character.size());
  }
  return out;
}

}  // namespace

std::string typographic_in(std::string_view line) {
  while (!line.empty()) {
    const std::string_view character = first_character(line);
    if (character.size() == 1 && static_cast<unsigned char>(character[0]) >= 0x80)
      return "; save the file as UTF-8";
    const char form = ascii_form(character);
    if (form == ' ' || form == 0) return "; it has a blank that is no space";
    if (form != kNoForm) return "; it has " + std::string(character) + " in place of " + form;
    line.remove_prefix(character.size());
  }
  return "";
}

std::string_view unquoted(std::string_view text) {
  text = without_blanks(text);
  if (text.size() < 2 || (text.front() != '"' && text.front() != '\'')) return text;
  // "a","b" is no text in quotes, but two.
  if (text.find(text.front(), 1) != text.size() - 1) return text;
  return without_blanks(text.substr(1, text.size() - 2));
}

std::string plain_word(std::string_view text) {
  return std::string(unquoted(with_ascii_forms(text)));
}

std::vector<std::string> plain_words(std::string_view text) {
  std::vector<std::string> words;
  for (const std::string& part : split_list(plain_word(text))) {
    const std::string_view word = unquoted(part);
    if (!word.empty()) words.emplace_back(word);
  }
  return words;
}

}  // namespace cairn::tools
