#include "tools/transfer/shell_words.h"

#include <cctype>
#include <charconv>
#include <string_view>
#include <utility>

namespace cairn::tools::transfer {
namespace {

bool is_among(int byte, std::string_view bytes) {
  return byte != kEndOfText && bytes.find(static_cast<char>(byte)) != std::string_view::npos;
}

bool is_of_a_name(int byte) {
  return byte == '_' || (byte != kEndOfText && std::isalnum(byte) != 0);
}

std::size_t skip_blanks(const ByteAt& at, std::size_t offset) {
  while (is_among(at(offset), " \t")) ++offset;
  return offset;
}

/// Appends what stands between $' and ', as `printf %q` writes it. Returns false for other escapes.
bool append_dollar_quoted(std::string_view text, std::string& out) {
  constexpr std::string_view kNames = "abeEfnrtv\\'\"?", kMeanings = "\a\b\033\033\f\n\r\t\v\\'\"?";
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '\\') {
      out += text[at];
    } else if (const std::size_t escape = kNames.find(text[++at]); escape != kNames.npos) {
      out += kMeanings[escape];
    } else {
      const bool hex = text[at] == 'x';
      const std::string_view digits = hex ? text.substr(at + 1, 2) : text.substr(at, 3);
      unsigned char byte = 0;
      const auto read =
          std::from_chars(digits.data(), digits.data() + digits.size(), byte, hex ? 16 : 8);
      if (read.ec != std::errc()) return false;
      out += static_cast<char>(byte);
      at = static_cast<std::size_t>(read.ptr - text.data()) - 1;
    }
  }
  return true;
}

void append_double_quoted(const ByteAt& at, std::size_t begin, std::size_t end,
                          ShellAssignment& word) {
  for (std::size_t offset = begin; offset < end; ++offset) {
    const bool escapes = at(offset) == '\\' && is_among(at(offset + 1), "$`\"\\\n");
    word.has_variable = word.has_variable || names_a_variable(at, offset);
    if (escapes && at(++offset) == '\n') continue;
    word.value += static_cast<char>(at(offset));
  }
}

/// Reads the quoted part that begins at `offset`, and returns the offset behind it.
std::optional<std::size_t> read_quoted(const ByteAt& at, std::size_t offset,
                                       ShellAssignment& word) {
  const int kind = at(offset);
  const std::size_t opening = kind == '$' ? offset + 1 : offset;
  const auto closing = closing_quote(at, opening, kind != '\'');
  if (!closing) return std::nullopt;
  if (kind == '"')
    append_double_quoted(at, opening + 1, *closing, word);
  else if (kind == '\'')
    word.value += text_between(at, opening + 1, *closing);
  else if (!append_dollar_quoted(text_between(at, opening + 1, *closing), word.value))
    return std::nullopt;
  word.doubles_a_quote = word.doubles_a_quote || at(*closing + 1) == at(opening);
  return *closing + 1;
}

/// Returns the offset behind the word.
std::optional<std::size_t> read_word(const ByteAt& at, std::size_t offset, ShellAssignment& word) {
  for (int byte = at(offset); byte != kEndOfText && !is_among(byte, " \t\n"); byte = at(offset)) {
    if (is_among(byte, ";&|<>()`")) return std::nullopt;
    if (is_among(byte, "'\"") || (byte == '$' && at(offset + 1) == '\'')) {
      const auto behind = read_quoted(at, offset, word);
      if (!behind) return std::nullopt;
      offset = *behind;
      continue;
    }
    if (byte == '\\') {
      byte = at(++offset);
      if (byte == kEndOfText || byte == '\n') return std::nullopt;
      word.escapes_a_blank = word.escapes_a_blank || is_among(byte, " \t");
      word.escapes_a_letter = word.escapes_a_letter || is_of_a_name(byte);
    } else {
      word.has_bare_text = true;
      word.has_variable = word.has_variable || names_a_variable(at, offset);
    }
    word.value += static_cast<char>(byte);
    ++offset;
  }
  return offset;
}

}  // namespace

std::optional<std::size_t> closing_quote(const ByteAt& at, std::size_t opening,
                                         bool backslash_escapes) {
  const int quote = at(opening);
  for (std::size_t offset = opening + 1;; ++offset) {
    const int byte = at(offset);
    if (byte == kEndOfText) return std::nullopt;
    if (byte == quote) return offset;
    if (byte == '\\' && backslash_escapes) ++offset;
  }
}

bool ends_line(const ByteAt& at, std::size_t offset) {
  const int next = at(skip_blanks(at, offset));
  return next == kEndOfText || is_among(next, "\n#");
}

std::string text_between(const ByteAt& at, std::size_t begin, std::size_t end) {
  std::string text;
  while (begin < end) text += static_cast<char>(at(begin++));
  return text;
}

bool names_a_variable(const ByteAt& at, std::size_t offset) {
  if (at(offset) != '$') return false;
  const int next = at(offset + 1);
  return is_among(next, "{(") || (is_of_a_name(next) && std::isdigit(next) == 0);
}

std::optional<ShellLine> read_shell_line(const ByteAt& at) {
  ShellLine line;
  for (std::string name;;) {
    line.assignments.push_back({.name = name});
    const auto behind = read_word(at, line.end, line.assignments.back());
    if (!behind) return std::nullopt;
    line.end = *behind;
    if (ends_line(at, line.end)) return line;
    const std::size_t begin = skip_blanks(at, line.end);
    for (line.end = begin; is_of_a_name(at(line.end));) ++line.end;
    if (line.end == begin || std::isdigit(at(begin)) != 0 || at(line.end) != '=')
      return std::nullopt;
    name = text_between(at, begin, line.end++);
  }
}

}  // namespace cairn::tools::transfer
