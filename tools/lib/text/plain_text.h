// What people type, paste and save, brought into the one form that the parsers read.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/lib/text/file_text.h"

namespace cairn::tools {

/// For an error in a line: "; it has “ in place of \"", if a character there only looks like the
/// one that was meant; what to do about one that is no UTF-8; else nothing.
[[nodiscard]] std::string typographic_in(std::string_view line);

/// A number, name or address without what copying adds: blanks of any kind around it, a pair of
/// quotes, full-width or typographic forms of ASCII characters.
[[nodiscard]] std::string plain_word(std::string_view text);

/// The words of a list with commas between them. Empty ones, as behind a last comma, do not count.
[[nodiscard]] std::vector<std::string> plain_words(std::string_view text);

/// Without blanks and line ends around it, nor a pair of quotes; what is between stays as it is.
[[nodiscard]] std::string_view unquoted(std::string_view text);

}  // namespace cairn::tools
