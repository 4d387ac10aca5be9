#include "tools/lib/settings/toml_file.h"

#include <toml++/toml.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <sstream>
#include <string_view>

#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/read_file.h"

namespace cairn::tools {
namespace {

bool scalar(const toml::node& node, std::string& out) {
  if (const auto* text = node.as_string()) {
    out = text->get();
  } else if (const auto* number = node.as_integer()) {
    out = std::to_string(number->get());
  } else if (const auto* fraction = node.as_floating_point()) {
    std::array<char, 512> digits{};  // enough for any double without an exponent
    out.assign(digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(),
                                            fraction->get(), std::chars_format::fixed)
                                  .ptr);
  } else if (const auto* flag = node.as_boolean()) {
    out = flag->get() ? "true" : "false";
  } else {
    return false;
  }
  return true;
}

TomlEntry entry_of(const toml::key& key, const toml::node& node) {
  TomlEntry entry;
  entry.key = std::string(key.str());
  entry.line = key.source().begin.line;
  if (scalar(node, entry.value)) return entry;
  const auto* array = node.as_array();
  if (!array) {
    entry.problem = "must be a string, a number, true, false, or an array of these";
    return entry;
  }
  for (const toml::node& element : *array) {
    std::string part;
    if (!scalar(element, part)) {
      entry.problem = "an array here holds strings or numbers alone";
      return entry;
    }
    entry.value += (entry.value.empty() ? "" : ",") + part;
  }
  entry.has_several = array->size() > 1;
  return entry;
}

/// Returns the position of the last character of the string that begins at `at`.
std::size_t end_of_toml_string(std::string_view text, std::size_t at) {
  const char quote = text[at];
  const std::string triple(3, quote);
  const bool multiline = text.substr(at).starts_with(triple);
  for (at += multiline ? 3 : 1; at < text.size(); ++at) {
    if (quote == '"' && text[at] == '\\') {
      ++at;
    } else if (!multiline && (text[at] == quote || text[at] == '\n')) {
      return at;
    } else if (multiline && text.substr(at).starts_with(triple)) {
      return std::min(text.find_first_not_of(quote, at), text.size()) - 1;
    }
  }
  return text.size();
}

/// The TOML library recurses once for each part of a dotted key and each bracket, and would run
/// out of stack. A flat file needs no dot outside its strings, and one level of brackets. Returns
/// the position at which there are far more.
std::optional<std::size_t> nested_too_deeply_at(std::string_view text) {
  constexpr int kDotsMax = 256;
  constexpr int kBracketsMax = 16;
  int dots = 0;
  int brackets = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == '#') at = std::min(text.find('\n', at), text.size());
    if (c == '"' || c == '\'') at = end_of_toml_string(text, at);
    if (c == '.') ++dots;
    if (c == '[' || c == '{') ++brackets;
    if ((c == ']' || c == '}') && brackets > 0) --brackets;
    if (dots > kDotsMax || brackets > kBracketsMax) return at;
  }
  return std::nullopt;
}

std::string_view line_of(std::string_view text, std::size_t number) {
  for (; number > 1 && !text.empty(); --number)
    text.remove_prefix(std::min(text.size(), text.find('\n') + 1));
  return text.substr(0, text.find('\n'));
}

}  // namespace

TomlFile read_toml(const std::string& path) {
  TomlFile file;
  constexpr std::size_t kBytesMax = 1u << 20;
  auto bytes = read_file(path, kBytesMax, file.error);
  if (!bytes) return file;
  const std::string text = plain_file_text(std::move(*bytes));
  if (const auto at = nested_too_deeply_at(text)) {
    const auto line = 1 + std::count(text.data(), text.data() + *at, '\n');
    file.error =
        path + ":" + std::to_string(line) +
        ": keys or values are nested too deeply; a setting is a line such as name = \"value\"";
    return file;
  }
  try {
    toml::table table = toml::parse(text, path);
    for (const auto& [key, node] : table) file.entries.push_back(entry_of(key, node));
  } catch (const toml::parse_error& error) {
    file.error = path + ":" + std::to_string(error.source().begin.line) + ": " +
                 std::string(error.description()) +
                 typographic_in(line_of(text, error.source().begin.line));
  }
  std::sort(file.entries.begin(), file.entries.end(),
            [](const TomlEntry& a, const TomlEntry& b) { return a.line < b.line; });
  return file;
}

std::string toml_quoted(const std::string& text) {
  const toml::value<std::string> value(text);
  std::ostringstream out;
  out << toml::toml_formatter(value, toml::format_flags::allow_unicode_strings);
  return out.str();
}

}  // namespace cairn::tools
