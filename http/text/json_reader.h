// Reads a JSON body strictly, from front to back and straight into values. It builds no tree and
// recurses only as deep as its caller does, so nothing here grows with hostile input.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::http {

/// After the first complaint every function returns at once, with an empty value.
class JsonReader {
 public:
  /// Skips the byte order mark that Windows editors put at the start of a file.
  explicit JsonReader(std::string_view text)
      : body_(text.substr(text.starts_with("\xef\xbb\xbf") ? 3 : 0)), text_(body_) {}

  enum class Null { kIsAbsent, kIsRefused };

  /// Calls `member` with each name. It must read the value or call unknown(), which also keeps the
  /// number of names small. A name that comes twice is a complaint. `nulls` says what becomes of a
  /// member that is null.
  template <class Member>
  void object(Member member, Null nulls = Null::kIsAbsent) {
    if (!open('{', '}', "an object")) return;
    const std::size_t first = names_.size();
    do {
      const std::string_view name = member_name(first);
      if (complaint_) return;
      if (!null())
        member(name);
      else if (nulls == Null::kIsAbsent)
        names_.pop_back();
      else
        complain("null is no operand: give a value, or leave the member out");
      if (complaint_) return was_in_member(name);
    } while (take(','));
    names_.resize(first);
    expect('}', "a comma or the end of the object");
  }

  /// Calls `element` before each element. More than `max` of them are too_large().
  template <class Element>
  void array(Element element, std::size_t max = 1024) {
    if (!open('[', ']', "a list")) return;
    std::size_t index = 0;
    do {
      if (index == max) return too_many(max);
      element();
      if (complaint_) return was_in_element(index);
      ++index;
    } while (take(','));
    expect(']', "a comma or the end of the list");
  }

  /// Says whether the next value begins with this character.
  [[nodiscard]] bool at(char c) {
    if (text_.starts_with(c)) return true;
    space();
    return text_.starts_with(c);
  }
  /// Says whether the next value begins like a number.
  [[nodiscard]] bool at_number() {
    space();
    return !text_.empty() && (text_[0] == '-' || (text_[0] >= '0' && text_[0] <= '9'));
  }
  /// Reads a string, which must be valid Unicode, as UTF-8.
  std::string string();
  /// Reads a string in base64, with either alphabet and with or without padding.
  std::string base64();
  /// Reads a whole number from 0 to 2^64 - 1. It may stand in quotes, as answers write it.
  std::uint64_t number();
  /// Reads a whole number from -2^63 to 2^63 - 1, which may stand in quotes.
  std::int64_t signed_number();
  /// Reads a number of seconds, or a string such as "10m".
  std::chrono::milliseconds duration();
  /// Reads a number of bytes, or a string such as "64MiB".
  std::uint64_t byte_size();
  bool boolean();
  /// Reads the next value if it is null, and says whether it was.
  bool null();
  /// Reads the characters of a number where at_number() has found one. The caller checks them.
  std::string_view bare_number();

  /// The complaint is about the value that is being read, and will name its place.
  void complain(std::string what);
  /// Complains of a member that the object does not have. `hint` says which ones it has.
  void unknown(std::string_view name, std::string_view hint);
  [[nodiscard]] bool failed() const { return complaint_.has_value(); }
  [[nodiscard]] bool too_large() const { return too_large_; }

  /// Checks that nothing but space follows, and returns the first complaint, such as
  /// "then[2].value: expected a string".
  [[nodiscard]] std::optional<std::string> finish();

 private:
  void space();
  bool take(char c) {
    if (!at(c)) return false;
    text_.remove_prefix(1);
    return true;
  }
  void expect(char c, const char* what) {
    if (!take(c)) expected(what);
  }
  void expected(const char* what);
  /// Complains of the syntax, with the line and the column of the next character.
  void malformed(const std::string& what);
  bool open(char begin, char end, const char* what);
  std::string_view member_name(std::size_t first);
  void too_many(std::size_t max);
  void was_in_member(std::string_view name);
  void was_in_element(std::size_t index);
  std::optional<std::string_view> rest_if_plain();
  std::string rest_of_string();
  bool escape(std::string& out);
  std::optional<std::uint32_t> code_unit();
  template <class Integer>
  Integer integer(const char* what);

  std::string_view body_;
  std::string_view text_;                // the rest of the body, which has not been read
  std::vector<std::string_view> names_;  // of the objects that are open, the innermost last
  std::forward_list<std::string> unescaped_names_;  // Other names stand in the text as they are.
  std::optional<std::string> complaint_;
  std::string place_;  // of the complaint; it is put together on the way out
  bool name_is_told_ = false;
  bool too_large_ = false;
};

}  // namespace cairn::http
