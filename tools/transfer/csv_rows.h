// Cuts a text into rows and cells, by a separator and a way of quoting.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/transfer/formats.h"
#include "tools/transfer/text_input.h"

namespace cairn::tools::transfer {

struct CsvRow {
  std::vector<std::string> cells;
  std::uint64_t line = 0;
  bool is_padded = false;  // A cell without quotes begins or ends with a blank.
  std::size_t quoted_cells = 0;
  bool doubles_a_quote = false;
  bool has_backslash = false;
  std::vector<std::size_t> nulls{};  // the cells that COPY has marked as NULL

  /// Returns the number of cells without the empty ones at the end.
  [[nodiscard]] std::size_t width() const;
  [[nodiscard]] std::size_t filled_cells() const;
  /// Finds the cell with this title: in this very spelling, or else in any case.
  [[nodiscard]] std::optional<std::size_t> column(std::string_view title) const;
};

struct CsvDialect {
  char separator = ',';
  std::optional<Quoting> quoting{};  // as in CsvOptions

  /// Says whether nobody has named the quoting, and databases write this separator without quotes.
  [[nodiscard]] bool is_in_doubt() const {
    return !quoting && (separator == '\t' || separator == '|');
  }
};

class CsvRows {
 public:
  /// With `trims`, blanks around a cell without quotes are no part of it.
  CsvRows(TextInput& text, CsvDialect dialect, bool trims)
      : text_(text), dialect_(dialect), trims_(trims) {}

  /// Returns the next row that is not empty.
  std::optional<CsvRow> next();

 private:
  bool takes(char wanted);
  /// Moves to `stop`, or to the end of the line or the text.
  void append_until(char stop, std::string& cell);
  bool append_line_end(std::string& cell);
  void read_cell();
  void read_quoted(std::string& cell);
  void read_escaped(std::string& cell);
  [[noreturn]] void refuse_quotes(const std::string& why) const;

  TextInput& text_;
  const CsvDialect dialect_;
  const bool trims_;
  CsvRow row_;
  std::size_t bytes_ = 0;  // of the row
};

}  // namespace cairn::tools::transfer
