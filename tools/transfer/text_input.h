// A text of any length as editors save it, read piece by piece.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

namespace cairn::tools::transfer {

inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

/// Says whether the text ends with a backslash that no other one escapes.
[[nodiscard]] inline bool ends_in_open_escape(std::string_view text) {
  return (text.size() - (text.find_last_not_of('\\') + 1)) % 2 == 1;
}

/// Yields UTF-8 with "\n" at its line ends and without a byte order mark. It reads UTF-8, and
/// UTF-16 that has the mark. What is neither comes out as bytes that are not UTF-8, so that the
/// parser can name their line.
class TextInput {
 public:
  /// Fills a part of the buffer and returns the size of that part, which is 0 only at the end.
  using Read = std::function<std::size_t(char* buffer, std::size_t size)>;

  explicit TextInput(Read read) : read_(std::move(read)) {}
  /// Reads bytes that outlive it.
  [[nodiscard]] static TextInput of(std::string_view bytes);

  /// Returns the text from the current place on: at least `size` bytes, unless it ends before.
  /// The next call invalidates it.
  [[nodiscard]] std::string_view ahead(std::size_t size = 1) {
    while (text_.size() - at_ < size && !ended_) fill();
    return {text_.data() + at_, text_.size() - at_};
  }
  /// Moves over bytes that ahead() has shown and that have no line end.
  void skip(std::size_t size) { at_ += size; }
  void skip_line_end() {
    ++at_;
    ++line_;
  }
  /// Returns the line end that comes next as the source has it.
  [[nodiscard]] std::string_view written_line_end();
  /// Moves over a line, and returns false if the text has ended. It throws BadInput if the line
  /// has more than `most` bytes.
  bool take_line(std::string& line, std::size_t most);
  [[nodiscard]] std::uint64_t line() const { return line_; }

 private:
  enum class Encoding { kUnknown, kUtf8, kUtf16Little, kUtf16Big };

  void fill();
  void detect_encoding();
  [[nodiscard]] std::string take_utf16();
  void append_with_plain_line_ends(std::string_view text);

  Read read_;
  Encoding encoding_ = Encoding::kUnknown;
  std::string undecoded_;
  std::string text_;
  std::size_t at_ = 0;
  std::uint64_t erased_ = 0;  // bytes that came before text_
  /// Twice the place of each in the whole text, plus one if a line feed has followed it.
  std::deque<std::uint64_t> carriage_returns_;
  std::uint64_t line_ = 1;
  bool after_carriage_return_ = false;
  bool ended_ = false;
};

}  // namespace cairn::tools::transfer
