// Reads NAME=VALUE lines as shells, Docker Compose and the dotenv libraries agree on them.
#include <algorithm>
#include <cctype>
#include <utility>

#include "tools/lib/plain_text.h"
#include "tools/lib/units.h"
#include "tools/transfer/failure.h"
#include "tools/transfer/formats.h"

namespace cairn::tools::transfer {
namespace {

constexpr std::string_view kEnvBlanks = " \t";

std::string_view behind_blanks(std::string_view text) {
  return text.substr(std::min(text.size(), text.find_first_not_of(kEnvBlanks)));
}

bool names_a_variable(std::string_view text, std::size_t at) {
  if (text[at] != '$' || at + 1 == text.size()) return false;
  const auto next = static_cast<unsigned char>(text[at + 1]);
  return next == '{' || next == '(' || next == '_' || std::isalpha(next) != 0;
}

class EnvReader {
 public:
  EnvReader(TextInput& text, const RecordSink& sink) : text_(text), sink_(sink) {}

  void read(SourceReport& report) {
    while (next_line()) {
      first_line_ = line_number_;
      if (rest_.starts_with(kByteOrderMark)) rest_.remove_prefix(kByteOrderMark.size());
      rest_ = behind_blanks(rest_);
      if (rest_.empty() || rest_[0] == '#') continue;
      for (const std::string_view start : {"//", "/*", "```", "{"})
        if (rest_.starts_with(start))
          fail("expected NAME=VALUE, or JSON without a comment or a Markdown fence before it");
      std::string key = name();
      sink_({.key = std::move(key), .value = value(), .line = first_line_});
    }
    if (variable_line_ != 0)
      report.warnings.push_back("line " + std::to_string(variable_line_) +
                                ": $NAME is stored as it is written; no variable is expanded");
  }

 private:
  bool next_line() {
    line_.clear();
    line_number_ = text_.line();
    if (text_.ahead().empty()) return false;
    for (std::string_view text = text_.ahead(); !text.empty(); text = text_.ahead()) {
      const std::size_t size = std::min(text.size(), text.find('\n'));
      line_ += text.substr(0, size);
      text_.skip(size);
      if (line_.size() > 2 * kValueBytesMax) throw BadInput(line_number_, "it is too long");
      if (size == text.size()) continue;
      text_.skip_line_end();
      break;
    }
    rest_ = line_;
    return true;
  }

  [[noreturn]] void fail(const std::string& what) const { throw BadInput(first_line_, what); }

  void check_encoding(std::string_view text) const {
    if (!is_utf8(text) || text.find('\0') != std::string_view::npos)
      fail("it is not UTF-8 text; save the file as UTF-8");
  }

  std::string name() {
    const std::size_t equals = rest_.find('=');
    std::string_view name = without_blanks(rest_.substr(0, equals));
    check_encoding(name);
    if (equals == std::string_view::npos) fail("expected NAME=VALUE" + typographic_in(name));
    if (name.starts_with("export ") || name.starts_with("export\t"))
      name = behind_blanks(name.substr(7));
    const std::string lookalike = typographic_in(name);
    const auto is_odd = [](char c) {
      return static_cast<unsigned char>(c) <= ' ' || c == '"' || c == '\'' || c == '#' || c == ';';
    };
    if (name.empty() || !lookalike.empty() || std::ranges::any_of(name, is_odd) ||
        name.ends_with('+') || name.ends_with(':') || name.ends_with('?'))
      fail("expected NAME=VALUE, with a name that has no blanks or quotes" + lookalike);
    rest_.remove_prefix(equals + 1);
    return std::string(name);
  }

  std::string value() {
    const std::string_view start = behind_blanks(rest_);
    std::string value;
    if (start.starts_with('"') || start.starts_with('\'')) {
      const char quote = start[0];
      rest_ = start.substr(1);
      value = between_quotes(quote);
      if (quote == '"') value = with_escapes_replaced(value);
    } else {
      for (const std::string_view curly : {"“", "‘", "„"})
        if (start.starts_with(curly))
          fail("the value begins with " + std::string(curly) + "; put plain quotes around it");
      value = without_blanks(rest_.substr(0, std::min(rest_.find(" #"), rest_.find("\t#"))));
      for (std::size_t at = 0; at < value.size(); ++at) note_variable(value, at);
    }
    check_encoding(value);
    return value;
  }

  /// Returns the text up to the closing quote, which may stand in a later line.
  std::string between_quotes(char quote) {
    std::string text;
    for (;;) {
      std::size_t at = 0;
      while (at < rest_.size() && rest_[at] != quote)
        at += quote == '"' && rest_[at] == '\\' ? 2 : 1;
      text += rest_.substr(0, at);
      if (at < rest_.size()) {
        rest_ = behind_blanks(rest_.substr(at + 1));
        break;
      }
      text += '\n';
      if (text.size() > 2 * kValueBytesMax || !next_line()) fail("the closing quote is missing");
    }
    if (rest_.empty() || rest_[0] == '#') return text;
    fail(line_number_ == first_line_ ? "the value goes on behind its closing quote"
                                     : "the closing quote is missing");
  }

  std::string with_escapes_replaced(std::string_view text) {
    constexpr std::string_view kNames = "nrt\"\\$`", kMeanings = "\n\r\t\"\\$`";
    std::string out;
    bool has_control_escape = false;
    bool has_plain_backslash = text.size() > 3 && text.substr(1, 2) == ":\\" && text[3] != '\\';
    for (std::size_t at = 0; at < text.size(); ++at) {
      const bool backslash = text[at] == '\\';
      const std::size_t escape =
          backslash && at + 1 < text.size() ? kNames.find(text[at + 1]) : std::string_view::npos;
      if (escape == std::string_view::npos) {
        has_plain_backslash = has_plain_backslash || backslash;
        note_variable(text, at);
        out += text[at];
      } else {
        has_control_escape = has_control_escape || escape < 3;
        out += kMeanings[escape];
        ++at;
      }
    }
    if (has_control_escape && has_plain_backslash)
      fail(R"(it is unclear whether \n, \r or \t is an escape here; use single quotes, or \\)");
    return out;
  }

  void note_variable(std::string_view text, std::size_t at) {
    if (variable_line_ == 0 && names_a_variable(text, at)) variable_line_ = first_line_;
  }

  TextInput& text_;
  const RecordSink& sink_;
  std::string line_;
  std::string_view rest_;  // of line_
  std::uint64_t line_number_ = 0;
  std::uint64_t first_line_ = 0;  // of the assignment
  std::uint64_t variable_line_ = 0;
};

}  // namespace

void read_env(TextInput& text, const RecordSink& sink, SourceReport& report) {
  EnvReader(text, sink).read(report);
}

}  // namespace cairn::tools::transfer
