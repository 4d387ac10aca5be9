// Columns for people.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "http/text/json_text.h"

namespace cairn::tools {

/// Rows of cells with a title each, in columns as wide as they need to be. A cell of more than 80
/// characters is shown whole, but widens only its own row.
class TextTable {
 public:
  explicit TextTable(std::vector<std::string> titles) : rows_{std::move(titles)} {}
  void add(std::vector<std::string> row) { rows_.push_back(std::move(row)); }
  [[nodiscard]] std::string text() const;

 private:
  std::vector<std::vector<std::string>> rows_;
};

/// The characters to escape besides controls, which are invisible or reorder their neighbours.
enum class Hidden {
  kInKeys,    // all of them, so that one key cannot pass for another
  kInValues,  // not the joiners and blanks that emoji and many scripts need
  kNone,
};

/// On one line and harmless to a terminal: control characters, hidden ones and bytes that are no
/// UTF-8 become \n, \t, \xHH; a backslash is doubled.
[[nodiscard]] std::string printable(std::string_view bytes, Hidden hidden = Hidden::kInKeys);
using http::utf8_length;

}  // namespace cairn::tools
