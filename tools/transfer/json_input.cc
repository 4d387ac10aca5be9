#include "tools/transfer/json_input.h"

#include <algorithm>
#include <charconv>

#include "http/text/encodings.h"
#include "http/text/json_text.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/text_table.h"
#include "tools/transfer/failure.h"
#include "tools/transfer/record.h"

namespace cairn::tools::transfer {
namespace {

constexpr std::size_t kJsonDepthMax = 100;
constexpr std::size_t kJsonTextBytesMax = kValueBytesMax / 2 * 3;  // room for base64
constexpr std::size_t kJsonLiteralBytesMax = 1000;
constexpr const char* kJsonTooLong = "a value is longer than 8 MiB, the most that a node can take";

bool is_json_number(std::string_view text) {
  const auto take = [&text](std::string_view one_of) {
    const bool found = !text.empty() && one_of.contains(text[0]);
    if (found) text.remove_prefix(1);
    return found;
  };
  const auto digits = [&take] {
    bool any = false;
    while (take("0123456789")) any = true;
    return any;
  };
  take("-");
  if (!take("0") && !digits()) return false;
  if (take(".") && !digits()) return false;
  if (!take("eE")) return text.empty();
  take("+-");
  return digits() && text.empty();
}

}  // namespace

int JsonInput::peek() {
  for (;;) {
    const std::string_view text = text_.ahead(kByteOrderMark.size());
    if (text.empty()) return kEnd;
    const char first = text[0];
    if (first == '\n')
      text_.skip_line_end();
    else if (first == ' ' || first == '\t')
      text_.skip(1);
    else if (depth_ == 0 && text.starts_with(kByteOrderMark))  // where files were joined
      text_.skip(kByteOrderMark.size());
    else if (syntax_ == Syntax::kWithComments && (text.starts_with("//") || text.starts_with("/*")))
      skip_comment();
    else
      return static_cast<unsigned char>(first);
  }
}

void JsonInput::skip_comment() {
  const std::uint64_t line = text_.line();
  const bool is_block = text_.ahead(2)[1] == '*';
  text_.skip(2);
  for (;;) {
    const std::string_view text = text_.ahead(2);
    if (!is_block && (text.empty() || text[0] == '\n')) return;
    if (text.empty()) throw BadInput(line, "the comment lacks its closing */");
    if (is_block && text.starts_with("*/")) return text_.skip(2);
    text[0] == '\n' ? text_.skip_line_end() : text_.skip(1);
  }
}

void JsonInput::fail(const std::string& what) const {
  throw BadInput(text_.line(), what);
}

void JsonInput::fail_expecting(const std::string& what) {
  const int next = peek();
  if (next == kEnd) fail("the text ends where " + what + " should follow; was it cut off?");
  const std::string_view text = text_.ahead(4);
  std::string hint = typographic_in(text.substr(0, std::max<std::size_t>(utf8_length(text), 1)));
  if (next == '/' || next == '#')
    hint = syntax_ == Syntax::kStrict ? "; this format has no comments"
                                      : "; a comment begins with // or /*";
  if (next == '\'') hint = "; JSON has double quotes only";
  fail("expected " + what + hint);
}

void JsonInput::expect_end() {
  if (peek() != kEnd) fail_expecting("the end of the text behind the JSON document");
}

bool JsonInput::open(char opening, char closing, const char* what) {
  if (peek() != opening) fail_expecting(what);
  if (++depth_ > kJsonDepthMax) fail("objects and lists are nested more than 100 deep");
  text_.skip(1);
  return peek() != closing || more(closing);
}

bool JsonInput::more(char closing) {
  const int next = peek();
  if (next != ',' && next != closing) fail_expecting(std::string("a comma or ") + closing);
  const std::uint64_t line = text_.line();
  text_.skip(1);
  if (next == closing) {
    --depth_;
    return false;
  }
  if (peek() != closing) return true;
  if (syntax_ == Syntax::kWithComments) return more(closing);
  throw BadInput(line, std::string("remove the comma before ") + closing);
}

std::string JsonInput::member_name() {
  if (peek() != '"') fail_expecting("a name in double quotes");
  std::string name = string();
  if (peek() != ':') fail_expecting("a colon");
  text_.skip(1);
  return name;
}

std::string JsonInput::string() {
  if (peek() != '"') fail_expecting("a string");
  text_.skip(1);
  std::string out;
  for (;;) {
    const std::string_view text = text_.ahead();
    if (text.empty()) fail("the text ends inside a string; was it cut off?");
    const char* const end = text.data() + text.size();
    const char* stop = text.data();
    while (stop != end && *stop != '"' && *stop != '\\' && static_cast<unsigned char>(*stop) >= ' ')
      ++stop;
    out.append(text.data(), stop);
    text_.skip(static_cast<std::size_t>(stop - text.data()));
    if (out.size() > kJsonTextBytesMax) fail(kJsonTooLong);
    if (stop == end) continue;
    if (*stop == '"') break;
    if (*stop == '\n') fail("a string lacks its closing quote");
    if (*stop != '\\') fail("a string has a control character; write it as an escape such as \\t");
    append_escape(out);
  }
  text_.skip(1);
  if (!http::is_utf8(out)) fail("a string is not UTF-8; save the file as UTF-8");
  return out;
}

void JsonInput::append_escape(std::string& out) {
  constexpr std::string_view kNames = "\"\\/bfnrt", kMeanings = "\"\\/\b\f\n\r\t";
  const std::string_view text = text_.ahead(2);
  const std::size_t simple = text.size() < 2 ? std::string_view::npos : kNames.find(text[1]);
  if (simple != std::string_view::npos) {
    out += kMeanings[simple];
    return text_.skip(2);
  }
  unsigned code = hex_escape();
  if ((code & 0xf800) == 0xd800) {
    const unsigned low = code < 0xdc00 && text_.ahead(2).starts_with("\\u") ? hex_escape() : 0;
    if ((low & 0xfc00) != 0xdc00) fail("a string has half of a surrogate pair");
    code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
  }
  http::append_utf8(out, code);
}

unsigned JsonInput::hex_escape() {
  const std::string_view text = text_.ahead(6);
  unsigned code = 0;
  if (text.size() < 6 || text[1] != 'u' ||
      std::from_chars(text.data() + 2, text.data() + 6, code, 16).ptr != text.data() + 6)
    fail(R"(a backslash begins no escape; write a plain one as \\)");
  text_.skip(6);
  return code;
}

std::string JsonInput::any_value() {
  if (peek() == '"') return string();
  std::string text;
  append_text_of_value(text);
  return text;
}

void JsonInput::append_text_of_value(std::string& out) {
  const int first = peek();
  const std::size_t inside = out.size() + 1;
  const auto separate = [&] {
    if (out.size() > inside) out += ',';
  };
  if (first == '{') {
    out += '{';
    object([&](const std::string& name) {
      separate();
      append_json_string(out, name);
      append_text_of_value(out += ':');
    });
    out += '}';
  } else if (first == '[') {
    out += '[';
    array([&] {
      separate();
      append_text_of_value(out);
    });
    out += ']';
  } else if (first == '"') {
    append_json_string(out, string());
  } else {
    out += literal();
  }
  if (out.size() > kJsonTextBytesMax) fail(kJsonTooLong);
}

std::string_view JsonInput::literal() {
  std::string_view word = text_.ahead(kJsonLiteralBytesMax).substr(0, kJsonLiteralBytesMax);
  word = word.substr(0, word.find_first_of(",]} \t\n/"));
  const bool known = word == "true" || word == "false" || word == "null" || is_json_number(word);
  if (!known || word.size() == kJsonLiteralBytesMax)
    fail_expecting("a value: a string in double quotes, a number, true, false or null");
  text_.skip(word.size());
  return word;
}

}  // namespace cairn::tools::transfer
