// Reads NAME=VALUE lines as shells, Docker Compose and the dotenv libraries agree on them. Where
// they disagree, it takes the reading that the writer most likely meant, and warns.
#include <algorithm>
#include <cctype>
#include <utility>

#include "http/text/json_text.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/units.h"
#include "tools/transfer/failure.h"
#include "tools/transfer/formats.h"
#include "tools/transfer/shell_words.h"

namespace cairn::tools::transfer {
namespace {

constexpr std::string_view kEnvBlanks = " \t";
constexpr std::size_t kEnvValueBytesMax = 2 * kValueBytesMax;  // with its escapes
constexpr std::string_view kNotExpanded =
    "$NAME is stored as it is written; no variable is expanded";

std::string_view behind_blanks(std::string_view text) {
  return text.substr(std::min(text.size(), text.find_first_not_of(kEnvBlanks)));
}

bool has_text(std::string_view text, std::string_view part) {
  return text.contains(part);
}

ByteAt bytes_of(std::string_view text) {
  return [text](std::size_t at) {
    return at < text.size() ? static_cast<unsigned char>(text[at]) : kEndOfText;
  };
}

/// Says whether a later word looks like NAME=, with a name in capitals unless `any_name` is set.
bool has_further_assignment(std::string_view value, bool any_name) {
  const auto is_of_name = [any_name](unsigned char c) {
    return c == '_' || std::isdigit(c) != 0 || (any_name ? std::isalpha(c) : std::isupper(c)) != 0;
  };
  for (std::size_t at = 0; (at = value.find('=', at + 1)) != std::string_view::npos;) {
    std::size_t begin = at;
    while (begin > 0 && is_of_name(value[begin - 1])) --begin;
    if (begin > 0 && begin < at && has_text(kEnvBlanks, value.substr(begin - 1, 1))) return true;
  }
  return false;
}

bool has_properties_escape(std::string_view value) {
  for (std::size_t at = 0; (at = value.find("\\u", at)) != std::string_view::npos; ++at) {
    const std::string_view digits = value.substr(at + 2, 4);
    if (digits.size() == 4 && digits.find_first_not_of("0123456789abcdefABCDEF") == digits.npos)
      return true;
  }
  return has_text(value, "\\:") || has_text(value, "\\=");
}

/// Returns how a value without quotes, which is stored as it is written, may have been meant.
std::string_view doubt_about(std::string_view value, bool exported,
                             const std::optional<ShellLine>& shell) {
  if (has_properties_escape(value))
    return R"(\u, \: and \= are stored as written; for .properties files give --format properties)";
  if (value.ends_with('\\') && !has_text(value, ":\\"))
    return "the backslash at the end is stored, and continues no line; put quotes around the value";
  if (has_further_assignment(value, exported) || has_text(value, "; export ") ||
      (exported && value.ends_with(';')))
    return "the whole line is one value, though sh would end it earlier; put quotes around it";
  const ShellAssignment* const word =
      shell && shell->assignments.size() == 1 ? shell->assignments.data() : nullptr;
  const bool is_json = value.starts_with('{') || value.starts_with('[');
  if (word != nullptr && word->value != value && !word->escapes_a_letter && !is_json)
    return "quotes and backslashes inside a value are stored, though sh would take them away; put "
           "quotes around the value";
  return {};
}

/// Returns the end of a message about a bad name, which may show that the text has another format.
std::string advice_on_name(std::string_view name) {
  if (name.starts_with('[') || name.starts_with(';')) return std::string("; ") + kAdviceOnIni;
  if (name.starts_with('!') || name.ends_with(':') || has_text(name, ": ") ||
      name.starts_with("- ") || name.starts_with("---"))
    return std::string("; for Java's .properties give --format properties. ") + kAdviceOnYaml;
  if (name.find_first_of(",;|\t") != std::string_view::npos) return "; for CSV give --format csv";
  return typographic_in(name);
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
          fail("expected NAME=VALUE, or JSON without a Markdown fence or other text before it");
      read_name();
      read_value();
    }
    for (const Doubt& doubt : doubts_)
      report.warnings.push_back(
          "line " + std::to_string(doubt.first_line) + ": " + std::string(doubt.text) +
          (doubt.lines > 1 ? " (" + std::to_string(doubt.lines) + " lines are so)" : ""));
  }

 private:
  struct Doubt {
    std::string_view text;
    std::uint64_t first_line = 0, last_line = 0, lines = 0;
  };

  bool next_line() {
    line_number_ = text_.line();
    if (!text_.take_line(line_, kEnvValueBytesMax)) return false;
    rest_ = line_;
    return true;
  }

  /// Returns a byte of rest_ or of the lines behind it, which stay unread.
  int byte_ahead(std::size_t at) {
    if (at <= rest_.size()) return at < rest_.size() ? static_cast<unsigned char>(rest_[at]) : '\n';
    if (at > kEnvValueBytesMax) return kEndOfText;
    at -= rest_.size() + 1;
    const std::string_view text = text_.ahead(at + 1);
    return at < text.size() ? static_cast<unsigned char>(text[at]) : kEndOfText;
  }

  /// Moves to the line that has this offset of byte_ahead().
  void move_to(std::size_t at) {
    while (at > rest_.size()) {
      at -= rest_.size() + 1;
      if (!next_line()) return;
    }
  }

  [[noreturn]] void fail(const std::string& what) const { throw BadInput(first_line_, what); }

  void warn(std::string_view text) {
    if (text.empty()) return;
    auto doubt = std::ranges::find(doubts_, text, &Doubt::text);
    if (doubt == doubts_.end()) doubt = doubts_.insert(doubt, {text, first_line_});
    if (std::exchange(doubt->last_line, first_line_) != first_line_) ++doubt->lines;
  }

  void check_encoding(std::string_view text) const {
    if (text.contains('\0'))
      fail("it has a zero byte, so it is not text; kvctl put --file stores a file as one value");
    if (!http::is_utf8(text)) fail("it is not UTF-8 text; save the file as UTF-8");
  }

  void store(const std::string& key, std::string value) {
    check_encoding(value);
    sink_({.key = key, .value = std::move(value), .line = first_line_});
  }

  void read_name() {
    const std::size_t equals = rest_.find('=');
    std::string_view name = without_blanks(rest_.substr(0, equals));
    check_encoding(name);
    const std::string hint = advice_on_name(name);
    if (equals == std::string_view::npos) fail("expected NAME=VALUE" + hint);
    exported_ = name.starts_with("export ") || name.starts_with("export\t");
    if (exported_) name = behind_blanks(name.substr(7));
    const auto is_odd = [](char c) {
      return static_cast<unsigned char>(c) <= ' ' || c == '"' || c == '\'' || c == '#' || c == ';';
    };
    if (name.empty() || !typographic_in(name).empty() || std::ranges::any_of(name, is_odd) ||
        name.ends_with('+') || name.ends_with(':') || name.ends_with('?'))
      fail("expected NAME=VALUE, with a name that has no blanks or quotes" + hint);
    name_ = name;
    rest_.remove_prefix(equals + 1);
  }

  void read_value() {
    const std::string_view start = behind_blanks(rest_);
    const std::size_t opening = rest_.size() - start.size();
    if (start.starts_with('"') || start.starts_with('\'')) return read_quoted(opening);
    if (start.starts_with('`')) {
      auto value = between_quotes(opening, false);
      if (!value) value = between_quotes(opening, true);
      if (value) {
        warn("backticks are read as quotes, as Node's dotenv reads them; no command is run");
        return store(name_, std::move(*value));
      }
    }
    for (const std::string_view curly : {"“", "‘", "„"})
      if (start.starts_with(curly))
        fail("the value begins with " + std::string(curly) + "; put plain quotes around it");
    read_unquoted();
  }

  /// Takes the text up to the closing quote, if that ends a line. It may be a later one.
  std::optional<std::string> between_quotes(std::size_t opening, bool backslash_escapes) {
    const auto closing = closing_quote(ahead_, opening, backslash_escapes);
    if (!closing || !ends_line(ahead_, *closing + 1)) return std::nullopt;
    std::string text = text_between(ahead_, opening + 1, *closing);
    move_to(*closing);
    return text;
  }

  void read_quoted(std::size_t opening) {
    const bool doubled = rest_[opening] == '"';
    if (auto text = between_quotes(opening, doubled)) {
      if (!doubled && has_text(*text, "\\\\"))
        warn(R"(\\ between single quotes is stored as two, though python-dotenv means one)");
      return store(name_, doubled ? with_escapes_replaced(*text) : std::move(*text));
    }
    if (const auto text = between_quotes(opening, true))
      return store(name_, as_python_dotenv_reads(*text));
    // Text between two quoted parts more likely means that the inner quotes belong to the value.
    const auto shell = read_shell_line(ahead_);
    if (shell && !shell->assignments[0].has_bare_text && !shell->assignments[0].doubles_a_quote)
      return store_all(*shell);
    fail(closing_quote(bytes_of(rest_), opening, doubled)
             ? "the value goes on behind its closing quote"
             : "the closing quote is missing");
  }

  void read_unquoted() {
    const std::string_view value =
        without_blanks(rest_.substr(0, std::min(rest_.find(" #"), rest_.find("\t#"))));
    std::optional<ShellLine> shell;
    if (exported_ || value.find_first_of("\\'\"") != std::string_view::npos)
      shell = read_shell_line(bytes_of(rest_.substr(0, rest_.find_last_not_of(kEnvBlanks) + 1)));
    if (shell) {
      const ShellAssignment& first = shell->assignments[0];
      const bool several = shell->assignments.size() > 1;
      const bool is_quoted_for_sh = (first.escapes_a_blank && !first.escapes_a_letter) ||
                                    (value.starts_with("$'") && !first.has_bare_text);
      if (several ? exported_ : is_quoted_for_sh) {
        warn(several
                 ? "each NAME=VALUE behind export is a key of its own, as in sh"
                 : "the value is read as sh reads it; put quotes around it to keep it as it is");
        return store_all(*shell);
      }
    }
    warn(doubt_about(value, exported_, shell));
    for (std::size_t at = 0; (at = value.find('$', at)) != std::string_view::npos; ++at)
      if (names_a_variable(bytes_of(value), at)) warn(kNotExpanded);
    store(name_, std::string(value));
  }

  void store_all(const ShellLine& shell) {
    for (const ShellAssignment& one : shell.assignments) {
      if (one.has_variable) warn(kNotExpanded);
      store(one.name.empty() ? name_ : one.name, one.value);
    }
    move_to(shell.end);
  }

  static std::string as_python_dotenv_reads(std::string_view text) {
    std::string out;
    for (std::size_t at = 0; at < text.size(); ++at) {
      if (text.substr(at, 2) == "\\'" || text.substr(at, 2) == "\\\\") ++at;
      out += text[at];
    }
    return out;
  }

  std::string with_escapes_replaced(std::string_view text) {
    constexpr std::string_view kNames = "nrt\"\\$`", kMeanings = "\n\r\t\"\\$`";
    std::string out;
    bool has_control_escape = false;
    const bool is_path = text.size() > 3 && text.substr(1, 2) == ":\\" && text[3] != '\\';
    bool has_plain_backslash = is_path;
    for (std::size_t at = 0; at < text.size(); ++at) {
      const bool backslash = text[at] == '\\';
      const std::size_t escape =
          backslash && at + 1 < text.size() ? kNames.find(text[at + 1]) : std::string_view::npos;
      if (escape == std::string_view::npos) {
        has_plain_backslash = has_plain_backslash || backslash;
        if (text[at] == '$' && names_a_variable(bytes_of(text), at)) warn(kNotExpanded);
        if (backslash && !is_path && has_text("'abfv\n", text.substr(at + 1, 1)))
          warn("a backslash is stored where sh or python-dotenv would read an escape");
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

  TextInput& text_;
  const RecordSink& sink_;
  const ByteAt ahead_ = [this](std::size_t at) { return byte_ahead(at); };
  std::string line_;
  std::string_view rest_;  // of line_
  std::uint64_t line_number_ = 0;
  std::uint64_t first_line_ = 0;  // of the assignment
  std::string name_;
  bool exported_ = false;
  std::vector<Doubt> doubts_;  // one of each kind
};

}  // namespace

void read_env(TextInput& text, const RecordSink& sink, SourceReport& report) {
  EnvReader(text, sink).read(report);
}

}  // namespace cairn::tools::transfer
