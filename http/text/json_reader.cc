#include "http/text/json_reader.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "http/text/encodings.h"
#include "http/text/json_text.h"
#include "http/text/quantities.h"
#include "http/text/times.h"

namespace cairn::http {
namespace {

constexpr std::uint32_t kHighSurrogates = 0xD800;
constexpr std::uint32_t kLowSurrogates = 0xDC00;
constexpr std::uint32_t kSurrogatesEnd = 0xE000;

bool is_number_byte(char c) {
  return (c >= '0' && c <= '9') || c == '-' || c == '+' || c == '.' || c == 'e' || c == 'E';
}

}  // namespace

// --- complaints -------------------------------------------------------------------------------

void JsonReader::complain(std::string what) {
  if (!complaint_) complaint_ = std::move(what);
  text_ = {};
}

void JsonReader::malformed(const std::string& what) {
  if (complaint_) return;
  std::size_t line = 1, column = 1;
  for (const char c : body_.substr(0, body_.size() - text_.size())) {
    const bool continues_character = (static_cast<unsigned char>(c) & 0xC0) == 0x80;
    if (!continues_character) column = c == '\n' ? 1 : column + 1;
    if (c == '\n') ++line;
  }
  complain(what + " (line " + std::to_string(line) + ", column " + std::to_string(column) + ")");
}

void JsonReader::unknown(std::string_view name, std::string_view hint) {
  name_is_told_ = true;
  complain("unknown field \"" + printable(name) + "\": " + std::string(hint));
}

void JsonReader::too_many(std::size_t max) {
  too_large_ = true;
  complain("the list has more than " + std::to_string(max) + " elements");
}

void JsonReader::was_in_member(std::string_view name) {
  if (!std::exchange(name_is_told_, false)) place_.insert(0, "." + std::string(name));
}

void JsonReader::was_in_element(std::size_t index) {
  place_.insert(0, "[" + std::to_string(index) + "]");
}

std::optional<std::string> JsonReader::finish() {
  space();
  if (!text_.empty()) malformed("something follows the JSON of the body");
  if (!complaint_ || place_.empty()) return complaint_;
  return place_.substr(place_.starts_with('.') ? 1 : 0) + ": " + *complaint_;
}

// --- structure --------------------------------------------------------------------------------

void JsonReader::space() {
  while (!text_.empty() &&
         (text_[0] == ' ' || text_[0] == '\n' || text_[0] == '\t' || text_[0] == '\r'))
    text_.remove_prefix(1);
}

void JsonReader::expected(const char* what) {
  malformed(std::string("expected ") + what + " in the JSON of the body");
}

// Returns whether there is anything inside.
bool JsonReader::open(char begin, char end, const char* what) {
  expect(begin, what);
  return !complaint_ && !take(end);
}

std::string_view JsonReader::member_name(std::size_t first) {
  expect('"', "a name in double quotes");
  const auto plain = rest_if_plain();
  const std::string_view name = plain ? *plain : unescaped_names_.emplace_front(rest_of_string());
  expect(':', "a colon after a name");
  if (std::find(names_.begin() + static_cast<std::ptrdiff_t>(first), names_.end(), name) !=
      names_.end())
    complain("the field \"" + std::string(name) + "\" comes twice");
  if (names_.empty()) names_.reserve(8);
  names_.push_back(name);
  return name;
}

// --- strings ----------------------------------------------------------------------------------

std::optional<std::uint32_t> JsonReader::code_unit() {
  if (text_.size() < 4) return std::nullopt;
  std::uint32_t unit = 0;
  const char* const end = text_.data() + 4;
  if (std::from_chars(text_.data(), end, unit, 16).ptr != end) return std::nullopt;
  text_.remove_prefix(4);
  return unit;
}

bool JsonReader::escape(std::string& out) {
  static constexpr std::string_view kLetters = "\"\\/bfnrt";
  static constexpr std::string_view kMeanings = "\"\\/\b\f\n\r\t";
  if (text_.empty()) return false;
  const char letter = text_.front();
  text_.remove_prefix(1);
  if (const std::size_t i = kLetters.find(letter); i != std::string_view::npos) {
    out += kMeanings[i];
    return true;
  }
  auto code = letter == 'u' ? code_unit() : std::nullopt;
  if (!code) return false;
  if (*code >= kHighSurrogates && *code < kSurrogatesEnd) {
    if (*code >= kLowSurrogates || !text_.starts_with("\\u")) return false;
    text_.remove_prefix(2);
    const auto low = code_unit();
    if (!low || *low < kLowSurrogates || *low >= kSurrogatesEnd) return false;
    code = 0x10000 + ((*code - kHighSurrogates) << 10) + (*low - kLowSurrogates);
  }
  append_utf8(out, *code);
  return true;
}

std::string JsonReader::string() {
  expect('"', "a string");
  const auto plain = rest_if_plain();
  return plain ? std::string(*plain) : rest_of_string();
}

// Reads what follows the opening quote of a string, unless it has anything but plain ASCII.
std::optional<std::string_view> JsonReader::rest_if_plain() {
  const std::size_t plain = plain_prefix_size(text_);
  if (plain == text_.size() || text_[plain] != '"') return std::nullopt;
  const std::string_view whole(text_.data(), plain);
  text_.remove_prefix(plain + 1);
  return whole;
}

// Reads what follows the opening quote of a string that is not all plain ASCII.
std::string JsonReader::rest_of_string() {
  std::string out;
  bool ascii = true;
  for (;;) {
    const std::size_t plain = plain_prefix_size(text_);
    out += text_.substr(0, plain);
    if (plain == text_.size()) {
      malformed("a string does not end");
      return {};
    }
    const char c = text_[plain];
    text_.remove_prefix(plain + 1);
    if (c == '"') break;
    if (c == '\\') {
      if (!escape(out)) malformed("a string has a broken escape");
    } else if (static_cast<unsigned char>(c) < 0x20) {
      malformed("a string has a control character that is not escaped");
    } else {
      ascii = false;
      out += c;
    }
  }
  if (!ascii && !is_utf8(out)) complain("a string is not UTF-8: send such bytes in base64");
  return out;
}

std::string JsonReader::base64() {
  auto bytes = decode_base64(string());
  if (bytes) return std::move(*bytes);
  complain("expected base64");
  return {};
}

// --- other values -----------------------------------------------------------------------------

// Returns nothing for a number with a leading zero, which JSON does not allow.
std::string_view JsonReader::bare_number() {
  const std::string_view number(
      text_.begin(), std::ranges::find_if_not(text_, [](char c) { return is_number_byte(c); }));
  text_.remove_prefix(number.size());
  const std::string_view digits = number.substr(number.starts_with('-') ? 1 : 0);
  if (digits.size() > 1 && digits[0] == '0' && digits[1] != '.') return {};
  return number;
}

template <class Integer>
Integer JsonReader::integer(const char* what) {
  const bool in_quotes = at('"');
  const std::string quoted = in_quotes ? string() : std::string();
  const std::string_view digits = in_quotes ? quoted : bare_number();
  Integer value = 0;
  const char* const end = digits.data() + digits.size();
  const auto parsed = std::from_chars(digits.data(), end, value);
  if (parsed.ec == std::errc() && parsed.ptr == end) return value;
  complain(what);
  return 0;
}

std::uint64_t JsonReader::number() {
  return integer<std::uint64_t>("expected a whole number from 0 to 2^64 - 1");
}

std::int64_t JsonReader::signed_number() {
  return integer<std::int64_t>("expected a whole number from -2^63 to 2^63 - 1");
}

std::chrono::milliseconds JsonReader::duration() {
  if (const auto time = at('"') ? parse_duration(string()) : parse_duration(bare_number()))
    return *time;
  complain("expected seconds, or a duration such as \"30s\" or \"10m\"");
  return {};
}

std::uint64_t JsonReader::byte_size() {
  if (!at('"')) return number();
  if (const auto size = read_size(string())) return *size;
  complain("expected a whole number of bytes, or a size such as \"64MiB\" or \"1GB\"");
  return 0;
}

bool JsonReader::null() {
  constexpr std::string_view kNull = "null";
  space();
  if (!text_.starts_with(kNull)) return false;
  text_.remove_prefix(kNull.size());
  return true;
}

bool JsonReader::boolean() {
  space();
  for (const bool value : {true, false}) {
    const std::string_view word = value ? "true" : "false";
    if (!text_.starts_with(word)) continue;
    text_.remove_prefix(word.size());
    return value;
  }
  complain("expected true or false");
  return false;
}

}  // namespace cairn::http
