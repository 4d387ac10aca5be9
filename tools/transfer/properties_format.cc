// Reads a .properties file as Java does.
#include <algorithm>
#include <charconv>
#include <utility>

#include "http/text/encodings.h"
#include "http/text/json_text.h"
#include "tools/transfer/failure.h"
#include "tools/transfer/formats.h"

namespace cairn::tools::transfer {
namespace {

void drop_leading_blanks(std::string_view& rest) {
  rest.remove_prefix(std::min(rest.size(), rest.find_first_not_of(" \t\f")));
}

/// Joins the lines of one property, each of which but the last ends with a backslash. It returns
/// nothing for an empty line or a comment.
std::string joined_lines(TextInput& text) {
  std::string joined;
  for (std::string line; text.take_line(line, 2 * kValueBytesMax - joined.size());) {
    std::string_view rest = line;
    drop_leading_blanks(rest);
    if (joined.empty() && (rest.starts_with('#') || rest.starts_with('!'))) break;
    joined += rest;
    if (!ends_in_open_escape(rest)) break;
    joined.pop_back();
  }
  return joined;
}

/// Takes an escape such as \u00e9 from the front of `rest`.
unsigned take_utf16_unit(std::string_view& rest, std::uint64_t line) {
  unsigned unit = 0;
  if (rest.size() < 6 || !rest.starts_with("\\u") ||
      std::from_chars(rest.data() + 2, rest.data() + 6, unit, 16).ptr != rest.data() + 6)
    throw BadInput(line, R"(a \u escape is incomplete; write a plain backslash as \\)");
  rest.remove_prefix(6);
  return unit;
}

/// Takes the text up to one of `stops` from the front of `rest`, and replaces its escapes.
std::string take_unescaped(std::string_view& rest, std::string_view stops, std::uint64_t line) {
  constexpr std::string_view kLetters = "fnrt", kControls = "\f\n\r\t";
  std::string out;
  while (!rest.empty() && !stops.contains(rest[0])) {
    if (rest.starts_with("\\u")) {
      unsigned code = take_utf16_unit(rest, line);
      if ((code & 0xf800) == 0xd800) {
        const unsigned low = code < 0xdc00 ? take_utf16_unit(rest, line) : 0;
        if ((low & 0xfc00) != 0xdc00) throw BadInput(line, "it has half of a surrogate pair");
        code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
      }
      http::append_utf8(out, code);
      continue;
    }
    const bool is_escape = rest[0] == '\\' && rest.size() > 1;
    const char byte = rest[is_escape ? 1 : 0];
    rest.remove_prefix(is_escape ? 2 : 1);
    const std::size_t letter = is_escape ? kLetters.find(byte) : std::string_view::npos;
    out += letter == std::string_view::npos ? byte : kControls[letter];
  }
  return out;
}

}  // namespace

void read_properties(TextInput& text, const RecordSink& sink) {
  while (!text.ahead().empty()) {
    const std::uint64_t line = text.line();
    const std::string property = joined_lines(text);
    if (property.empty()) continue;
    if (!http::is_utf8(property))
      throw BadInput(line, "it is not UTF-8 text; save the file as UTF-8");
    std::string_view rest = property;
    std::string key = take_unescaped(rest, "=: \t\f", line);
    drop_leading_blanks(rest);
    if (key.empty()) throw BadInput(line, "expected a name before the = or :");
    if (rest.starts_with('=') || rest.starts_with(':')) rest.remove_prefix(1);
    drop_leading_blanks(rest);
    sink({.key = std::move(key), .value = take_unescaped(rest, "", line), .line = line});
  }
}

}  // namespace cairn::tools::transfer
