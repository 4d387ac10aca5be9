// What people type, paste and save, brought into the one form that the parsers read.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/lib/text/file_text.h"

namespace cairn::tools {

/// Names the first character that is invisible or only looks like ASCII, such as a curly quote.
[[nodiscard]] std::optional<std::string> look_alike_in(std::string_view text);

/// For the end of an error in a line: its look-alike, or what to do if it is no UTF-8, or nothing.
[[nodiscard]] std::string typographic_in(std::string_view line);

/// Returns a column's title as it is compared: without the blanks and quotes of any kind that
/// spreadsheets put around it, and in letters of the usual width. Data are never changed so.
[[nodiscard]] std::string plain_title(std::string_view text);

/// The words of a list with commas between them. Empty ones, as behind a last comma, do not count.
[[nodiscard]] std::vector<std::string> plain_words(std::string_view text);

/// Without blanks and line ends around it, nor a pair of quotes; what is between stays as it is.
[[nodiscard]] std::string_view unquoted(std::string_view text);

}  // namespace cairn::tools
