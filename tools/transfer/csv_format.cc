// Reads a table with a key and a value column as spreadsheets save it: with the quotes of RFC 4180,
// and with the separator of their language.
#include <algorithm>
#include <cctype>
#include <utility>

#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/units.h"
#include "tools/transfer/failure.h"
#include "tools/transfer/formats.h"

namespace cairn::tools::transfer {
namespace {

constexpr std::string_view kSeparators = ",;\t|";
constexpr std::size_t kCsvSampleBytes = 64u << 10;
constexpr std::size_t kSampleRows = 20;
constexpr std::size_t kColumnsMax = 16'384;

struct CsvRow {
  std::vector<std::string> cells;
  std::uint64_t line = 0;
  bool is_padded = false;  // A cell without quotes begins or ends with a blank.

  /// Returns the number of cells without the empty ones at the end.
  [[nodiscard]] std::size_t width() const {
    std::size_t count = cells.size();
    while (count > 0 && without_blanks(cells[count - 1]).empty()) --count;
    return count;
  }
  [[nodiscard]] std::size_t filled_cells() const {
    return std::ranges::count_if(cells, [](const std::string& cell) { return !cell.empty(); });
  }
  [[nodiscard]] std::optional<std::size_t> column(std::string_view title) const {
    const auto found = std::ranges::find_if(cells, [title](const std::string& cell) {
      return cell.size() < 64 && lower_case(plain_word(cell)) == title;
    });
    if (found == cells.end()) return std::nullopt;
    return found - cells.begin();
  }
};

class CsvRows {
 public:
  /// With `trims`, blanks around a cell without quotes are no part of it.
  CsvRows(TextInput& text, char separator, bool trims)
      : text_(text), separator_(separator), trims_(trims) {}

  /// Returns the next row that is not empty.
  std::optional<CsvRow> next() {
    while (!text_.ahead().empty()) {
      row_ = {.line = text_.line()};
      bytes_ = 0;
      do read_cell();
      while (takes(separator_));
      takes('\n');
      if (row_.width() > 0) return std::move(row_);
    }
    return std::nullopt;
  }

 private:
  bool takes(char wanted) {
    if (!text_.ahead().starts_with(wanted)) return false;
    wanted == '\n' ? text_.skip_line_end() : text_.skip(1);
    if (++bytes_ > 2 * kValueBytesMax) throw BadInput(row_.line, "the row is too long");
    return true;
  }

  /// Moves to `stop`, or to the end of the line or the text.
  void append_until(char stop, std::string& cell) {
    const char stops[] = {stop, '\n'};
    for (std::string_view text = text_.ahead(); !text.empty(); text = text_.ahead()) {
      const std::size_t size = std::min(text.size(), text.find_first_of({stops, 2}));
      cell += text.substr(0, size);
      text_.skip(size);
      if ((bytes_ += size) > 2 * kValueBytesMax) throw BadInput(row_.line, "the row is too long");
      if (size < text.size()) return;
    }
  }

  void read_cell() {
    if (row_.cells.size() == kColumnsMax) throw BadInput(row_.line, "it has too many columns");
    std::string& cell = row_.cells.emplace_back();
    while (takes(' ')) cell += ' ';
    if (takes('"')) return read_quoted(cell);
    append_until(separator_, cell);
    if (without_blanks(cell).size() == cell.size()) return;
    row_.is_padded = true;
    if (trims_) cell = std::string(without_blanks(cell));
  }

  void read_quoted(std::string& cell) {
    for (cell.clear();;) {
      append_until('"', cell);
      if (takes('\n')) {
        cell += '\n';
        continue;
      }
      if (!takes('"')) throw BadInput(row_.line, "the closing quote is missing");
      if (!takes('"')) break;
      cell += '"';
    }
    std::string rest;
    append_until(separator_, rest);
    if (!without_blanks(rest).empty())
      throw BadInput(row_.line,
                     "a cell goes on behind its closing quote; write a quote in it as \"\"");
  }

  TextInput& text_;
  const char separator_;
  const bool trims_;
  CsvRow row_;
  std::size_t bytes_ = 0;  // of the row
};

struct CsvLayout {
  char separator = ',';
  CsvRow header{};  // without cells: there is none
  std::size_t key = 0, value = 1;
};

std::vector<CsvRow> first_rows(std::string_view sample, char separator) {
  TextInput text = TextInput::of(sample);
  CsvRows reader(text, separator, false);
  std::vector<CsvRow> rows;
  try {
    while (auto row = rows.size() < kSampleRows ? reader.next() : std::nullopt)
      rows.push_back(std::move(*row));
  } catch (const BadInput&) {
    return rows;  // The sample ends in a cell, or the real reading will name the mistake.
  }
  if (rows.size() > 1 && sample.size() == kCsvSampleBytes) rows.pop_back();
  return rows;
}

std::optional<CsvLayout> layout_by_header(std::string_view sample, std::string_view separators) {
  for (const char separator : separators) {
    for (CsvRow& row : first_rows(sample, separator)) {
      const auto key = row.column("key") ? row.column("key") : row.column("name");
      const auto value = row.column("value");
      if (key && value) return CsvLayout{separator, std::move(row), *key, *value};
    }
  }
  return std::nullopt;
}

/// Takes the separator that gives each row two columns, or else the first row.
CsvLayout layout_by_shape(std::string_view sample, std::string_view separators) {
  std::string fit_all, fit_first;
  for (const char separator : separators) {
    const auto is_pair = [](const CsvRow& row) { return row.cells.size() > 1 && row.width() <= 2; };
    const std::vector<CsvRow> rows = first_rows(sample, separator);
    if (rows.empty() || !is_pair(rows[0])) continue;
    fit_first += separator;
    if (std::ranges::all_of(rows, is_pair)) fit_all += separator;
  }
  if (fit_all.size() > 1)
    throw BadInput(
        "it is unclear which character separates the columns; add a first line such as key,value "
        "or key;value");
  return {(fit_all + fit_first + separators[0])[0]};
}

/// Reads the line with which Excel is told the separator.
std::optional<char> declared_separator(TextInput& text) {
  const std::string_view start = text.ahead(6);
  if (start.size() < 6 || !start.starts_with("sep=") || start[5] != '\n' || start[4] == '\n')
    return std::nullopt;
  const char separator = start[4];
  text.skip(5);
  text.skip_line_end();
  return separator;
}

void warn_of_other_columns(const CsvLayout& layout, SourceReport& report) {
  std::string titles;
  const std::vector<std::string>& cells = layout.header.cells;
  for (std::size_t i = 0; i < layout.header.width(); ++i) {
    if (i == layout.key || i == layout.value) continue;
    const std::string title = lower_case(plain_word(cells[i]));
    if (title == "key" || title == "value")
      throw BadInput(layout.header.line, "two columns are named " + title + "; rename one");
    if (titles.size() < 200) titles += (titles.empty() ? "" : ", ") + in_quotes(cells[i]);
  }
  if (!titles.empty()) report.warnings.push_back("columns that are left out: " + titles);
}

Record record_of(CsvRow row, const CsvLayout& layout) {
  const bool has_header = !layout.header.cells.empty();
  if (row.width() > (has_header ? layout.header.width() : 2))
    throw BadInput(row.line,
                   std::string("it has too many columns; put quotes around a value that "
                               "has the separator in it") +
                       (has_header ? "" : ", or name the columns key and value in a header"));
  if (row.cells.size() <= std::max(layout.key, layout.value))
    throw BadInput(row.line, "it has too few columns for a key and a value");
  Record record{.key = std::move(row.cells[layout.key]),
                .value = std::move(row.cells[layout.value]),
                .line = row.line};
  if (record.key.empty()) throw BadInput(row.line, "a key cannot be empty");
  if (!is_utf8(record.key) || !is_utf8(record.value))
    throw BadInput(row.line, "it is not UTF-8 text; save the file as CSV UTF-8");
  return record;
}

}  // namespace

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return lower;
}

bool has_csv_header(std::string_view sample) {
  if (sample.starts_with("sep=")) sample.remove_prefix(4);
  // Behind the first = of a .env file, such a line would be a part of a value.
  return layout_by_header(sample.substr(0, sample.find('=')), kSeparators).has_value();
}

void read_csv(TextInput& text, bool has_tabs, const RecordSink& sink, SourceReport& report) {
  const std::optional<char> declared = declared_separator(text);
  const std::string separators = declared ? std::string(1, *declared) : std::string(kSeparators);
  const std::string_view sample = text.ahead(kCsvSampleBytes).substr(0, kCsvSampleBytes);
  const std::optional<CsvLayout> named = layout_by_header(sample, separators);
  CsvLayout layout =
      named ? *named : layout_by_shape(sample, has_tabs && !declared ? "\t" : separators);
  if (named) layout.header.line += text.line() - 1;
  if (named) warn_of_other_columns(layout, report);
  if (!named)
    report.warnings.emplace_back(
        "no header names the columns key and value, so the first row is stored too");
  CsvRows rows(text, layout.separator, layout.header.is_padded);
  std::uint64_t titles = 0, headers = 0, first_padded = 0;
  while (auto row = rows.next()) {
    if (row->line < layout.header.line) {
      if (row->filled_cells() > 1)
        throw BadInput(row->line, "it stands above the header in line " +
                                      std::to_string(layout.header.line) + "; remove or move it");
      ++titles;
    } else if (named && row->column("value") == layout.value && row->cells.size() > layout.key &&
               without_blanks(row->cells[layout.key]) ==
                   without_blanks(layout.header.cells[layout.key])) {
      ++headers;
    } else {
      if (row->is_padded && first_padded == 0) first_padded = row->line;
      sink(record_of(std::move(*row), layout));
    }
  }
  if (titles > 0)
    report.warnings.push_back("rows above the header that are left out: " + std::to_string(titles));
  if (headers > 1)
    report.warnings.push_back("repeated headers that are left out: " + std::to_string(headers - 1));
  if (first_padded != 0)
    report.warnings.push_back("line " + std::to_string(first_padded) +
                              ": blanks around a cell are " +
                              (layout.header.is_padded ? "left out, as in the header" : "stored"));
}

}  // namespace cairn::tools::transfer
