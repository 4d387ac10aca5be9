// Reads JSON of any length from front to back. It builds no tree, keeps numbers as they are
// written, and knows its line. Every mistake is a BadInput.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "tools/transfer/text_input.h"

namespace cairn::tools::transfer {

class JsonInput {
 public:
  static constexpr int kEnd = -1;

  /// Settings that people write may have comments, and a comma behind the last member or element.
  enum class Syntax { kStrict, kWithComments };

  explicit JsonInput(TextInput& text, Syntax syntax = Syntax::kStrict)
      : text_(text), syntax_(syntax) {}

  /// Moves to the next token, and returns its first byte or kEnd.
  int peek();
  /// Returns the line of the next token.
  [[nodiscard]] std::uint64_t line() {
    peek();
    return text_.line();
  }

  /// Calls `member` with each name, which must then read the value.
  template <class Member>
  void object(Member member) {
    if (!open('{', '}', "an object")) return;
    do {
      member(member_name());
    } while (more('}'));
  }
  /// Calls `element`, which must read one, for each element.
  template <class Element>
  void array(Element element) {
    if (!open('[', ']', "a list")) return;
    do {
      element();
    } while (more(']'));
  }

  std::string string();
  /// Returns the bytes of a string, or the JSON text of any other value without its blanks.
  std::string any_value();
  void expect_end();

  [[noreturn]] void fail(const std::string& what) const;
  /// Fails, and says what stands at the current place if it only looks like what was expected.
  [[noreturn]] void fail_expecting(const std::string& what);

 private:
  /// Returns false if the object or list is empty, and has been closed already.
  bool open(char opening, char closing, const char* what);
  bool more(char closing);
  void skip_comment();
  std::string member_name();
  void append_escape(std::string& out);
  unsigned hex_escape();
  void append_text_of_value(std::string& out);
  std::string_view literal();

  TextInput& text_;
  Syntax syntax_;
  std::size_t depth_ = 0;
};

}  // namespace cairn::tools::transfer
