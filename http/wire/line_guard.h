// Watches the lines of a request where Beast would wait or be lenient. Beast looks at an incomplete
// head or chunk line only once its end has come, which a faulty one may never have. It also accepts
// folded lines, and any byte in a quoted extension. Pure.
#pragma once

#include <cstddef>
#include <string_view>

namespace cairn::http {

class LineGuard {
 public:
  enum class Until { kLineEnd, kEmptyLine };

  /// Reads on in `text`, which begins with what earlier calls have seen. It stops at the end that
  /// `until` names, or at a fault.
  void scan(std::string_view text, Until until);

  [[nodiscard]] bool has_ended() const { return has_ended_; }
  /// Names the byte that no line may have, or is null.
  [[nodiscard]] const char* fault() const { return fault_; }
  /// Says whether a line other than the first begins with a blank.
  [[nodiscard]] bool has_fold() const { return has_fold_; }
  /// Counts the bytes that were read, up to the fault if there is one.
  [[nodiscard]] std::size_t size() const { return size_; }
  /// Returns the size of the first line with its CRLF, or 0 while it is incomplete.
  [[nodiscard]] std::size_t first_line() const { return first_line_; }
  /// Counts the complete lines after the first, but not the empty one.
  [[nodiscard]] std::size_t fields() const { return fields_; }

 private:
  void end_line(Until until);

  std::size_t size_ = 0;
  std::size_t line_start_ = 0;
  std::size_t first_line_ = 0;
  std::size_t fields_ = 0;
  const char* fault_ = nullptr;
  bool has_fold_ = false;
  bool has_ended_ = false;
};

}  // namespace cairn::http
