// Reads the quoting of sh in a line of assignments. It expands nothing and runs nothing.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace cairn::tools::transfer {

inline constexpr int kEndOfText = -1;
/// Returns the byte at an offset, or kEndOfText.
using ByteAt = std::function<int(std::size_t)>;

/// Returns the offset of the quote that closes the one at `opening`.
[[nodiscard]] std::optional<std::size_t> closing_quote(const ByteAt& at, std::size_t opening,
                                                       bool backslash_escapes);
/// Says whether only blanks and a comment stand between `offset` and the end of its line.
[[nodiscard]] bool ends_line(const ByteAt& at, std::size_t offset);
[[nodiscard]] std::string text_between(const ByteAt& at, std::size_t begin, std::size_t end);
/// Says whether $NAME, ${ or $( stands at the offset.
[[nodiscard]] bool names_a_variable(const ByteAt& at, std::size_t offset);

struct ShellAssignment {
  std::string name;  // empty for the first
  std::string value;
  bool has_bare_text = false;    // neither quoted nor escaped
  bool doubles_a_quote = false;  // as in 'it''s', which other formats read as one quote
  bool escapes_a_blank = false;
  bool escapes_a_letter = false;  // as a path of Windows seems to
  bool has_variable = false;
};

struct ShellLine {
  std::vector<ShellAssignment> assignments;
  std::size_t end = 0;
};

/// Reads a value, and then any more NAME=VALUE up to the end of a line. Returns nothing if sh would
/// do more there than assign.
[[nodiscard]] std::optional<ShellLine> read_shell_line(const ByteAt& at);

}  // namespace cairn::tools::transfer
