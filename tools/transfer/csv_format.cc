// Reads the key column and the value column of a table, as spreadsheets and databases save it.
#include <algorithm>
#include <cctype>
#include <utility>

#include "http/text/json_text.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/units.h"
#include "tools/transfer/csv_doubts.h"
#include "tools/transfer/csv_rows.h"
#include "tools/transfer/failure.h"
#include "tools/transfer/formats.h"

namespace cairn::tools::transfer {
namespace {

constexpr std::string_view kSeparators = ",;\t|";
constexpr std::size_t kCsvSampleBytes = 64u << 10;
constexpr std::size_t kSampleRows = 20;
constexpr const char* kAdviceOnColumns = "--key-column and --value-column";

struct CsvLayout {
  char separator = ',';
  CsvRow header{};  // without cells: there is none
  std::size_t key = 0, value = 1;
  std::size_t width = 2;  // No row has more columns.
  std::optional<std::size_t> ttl{};
};

/// The beginning of a table, which shows its layout.
struct CsvSample {
  std::string_view bytes;
  std::string_view separators;  // those that it may have
  const CsvOptions& options;

  [[nodiscard]] std::vector<CsvRow> rows(char separator) const {
    TextInput text = TextInput::of(bytes);
    CsvRows reader(text, {separator, options.quoting}, false);
    std::vector<CsvRow> found;
    try {
      while (auto row = found.size() < kSampleRows ? reader.next() : std::nullopt)
        found.push_back(std::move(*row));
    } catch (const BadInput&) {
      return found;  // The sample ends in a cell, or the real reading will name the mistake.
    }
    if (found.size() > 1 && bytes.size() == kCsvSampleBytes) found.pop_back();
    return found;
  }
};

std::optional<CsvLayout> layout_by_header(const CsvSample& sample) {
  const CsvOptions& options = sample.options;
  for (const char separator : sample.separators) {
    for (CsvRow& row : sample.rows(separator)) {
      auto key = row.column(options.key_column.empty() ? "key" : options.key_column);
      if (!key && options.key_column.empty()) key = row.column("name");
      const auto value = row.column(options.value_column.empty() ? "value" : options.value_column);
      const std::size_t width = row.width();
      if (key && value) return CsvLayout{separator, std::move(row), *key, *value, width};
    }
  }
  return std::nullopt;
}

/// Returns the separator that gives the most columns, with the first row that has more than two
/// or, if there is none, that has two.
CsvLayout widest_layout(const CsvSample& sample) {
  CsvLayout widest{.separator = sample.separators[0], .width = 0};
  for (const char separator : sample.separators) {
    for (CsvRow& row : sample.rows(separator)) {
      const std::size_t width = row.width();
      if (width > widest.width) widest = {separator, std::move(row), 0, 1, width};
      if (width > 2) break;
    }
  }
  return widest;
}

/// Lists the titles of a row, as far as a message has room.
std::string titles_of(const CsvRow& row, const std::vector<std::size_t>& but = {}) {
  constexpr std::size_t kTitlesBytesMax = 1000;
  std::string titles;
  for (std::size_t i = 0; i < row.width(); ++i) {
    if (std::ranges::contains(but, i)) continue;
    if (titles.size() > kTitlesBytesMax) return titles + " and more";
    titles += (titles.empty() ? "" : ", ") + in_quotes(without_blanks(row.cells[i]));
  }
  return titles;
}

/// Reads the flags as positions, if both are numbers within the table's width.
std::optional<CsvLayout> layout_by_numbers(const CsvSample& sample, SourceReport& report) {
  const CsvOptions& options = sample.options;
  const std::uint64_t key = parse_number(options.key_column).value_or(0);
  const std::uint64_t value = parse_number(options.value_column).value_or(0);
  if (std::min(key, value) == 0) return std::nullopt;
  const CsvLayout widest = widest_layout(sample);
  const std::size_t width = widest.header.cells.size();
  if (std::max(key, value) > width) return std::nullopt;
  const CsvRow first = sample.rows(widest.separator).front();
  report.warnings.emplace_back("the columns are chosen by number, so the first row is stored too");
  if (first.column(options.key_column) && first.column(options.value_column))
    report.warnings.push_back(options.key_column + " and " + options.value_column +
                              " are taken as positions, although the first row has such cells; if "
                              "they are its titles, rename them");
  return CsvLayout{widest.separator, {}, key - 1, value - 1, width};
}

/// Takes the separator that gives each row two columns, or else the first row.
CsvLayout layout_by_shape(const CsvSample& sample) {
  std::string fit_all, fit_first;
  for (const char separator : sample.separators) {
    const auto is_pair = [](const CsvRow& row) { return row.cells.size() > 1 && row.width() <= 2; };
    const std::vector<CsvRow> rows = sample.rows(separator);
    if (rows.empty() || !is_pair(rows[0])) continue;
    fit_first += separator;
    if (std::ranges::all_of(rows, is_pair)) fit_all += separator;
  }
  if (fit_all.size() > 1)
    throw BadInput(
        "it is unclear which character separates the columns; add a first line such as key,value "
        "or key;value");
  if (!fit_first.empty()) return {(fit_all + fit_first)[0]};
  const CsvLayout widest = widest_layout(sample);
  if (widest.width > 2)
    throw BadInput("it has " + std::to_string(widest.width) + " columns; choose two with " +
                   kAdviceOnColumns + ", by their titles or numbers: " + titles_of(widest.header));
  return {sample.separators[0]};
}

CsvLayout layout_of(const CsvSample& sample, bool has_tabs, SourceReport& report) {
  const CsvOptions& options = sample.options;
  const CsvSample without_header{sample.bytes, has_tabs ? "\t" : sample.separators, options};
  if (auto numbered = layout_by_numbers(without_header, report)) return std::move(*numbered);
  if (auto named = layout_by_header(sample)) return std::move(*named);
  if (!options.key_column.empty() || !options.value_column.empty())
    throw BadInput("no header has the columns " +
                   in_quotes(options.key_column.empty() ? "key" : options.key_column) + " and " +
                   in_quotes(options.value_column.empty() ? "value" : options.value_column) +
                   "; choose two of these with " + kAdviceOnColumns + ": " +
                   titles_of(widest_layout(without_header).header));
  report.warnings.push_back(
      std::string("no header names the columns key and value, so the first row is stored too; "
                  "name other titles with ") +
      kAdviceOnColumns);
  return layout_by_shape(without_header);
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

/// Finds the column of the ttls, and warns of the rest.
void read_other_titles(CsvLayout& layout, const CsvOptions& options, SourceReport& report) {
  CsvRow others = layout.header;
  others.cells[layout.key].clear();
  others.cells[layout.value].clear();
  for (const auto& [chosen, usual] :
       {std::pair{&options.key_column, "key"}, {&options.value_column, "value"}}) {
    const bool is_told_apart = std::ranges::count(layout.header.cells, *chosen) == 1;
    const std::string title = chosen->empty() ? usual : *chosen;
    if (others.column(title) && (chosen->empty() || !is_told_apart))
      throw BadInput(layout.header.line, "two columns are named " + title + "; rename one");
  }
  layout.ttl = others.column("ttl");
  if (layout.ttl) others.cells[*layout.ttl].clear();
  if (others.column("ttl")) throw BadInput(others.line, "two columns are named ttl; rename one");
  report.has_lifetimes = layout.ttl.has_value();
  if (const std::string titles =
          titles_of(layout.header, {layout.key, layout.value, layout.ttl.value_or(layout.key)});
      !titles.empty())
    report.warnings.push_back("columns that are left out: " + titles);
}

bool is_header(const CsvRow& row, const CsvLayout& layout) {
  const std::vector<std::string>& titles = layout.header.cells;
  return !titles.empty() && row.cells.size() > std::max(layout.key, layout.value) &&
         without_blanks(row.cells[layout.key]) == without_blanks(titles[layout.key]) &&
         lower_case(plain_title(row.cells[layout.value])) ==
             lower_case(plain_title(titles[layout.value]));
}

/// Says whether the row is a line of dashes, as sqlcmd, psql and Markdown put below a header.
bool is_rule(const CsvRow& row) {
  std::string all;
  for (const std::string& cell : row.cells) all += cell;
  return all.find_first_not_of("-+: ") == std::string::npos && std::ranges::count(all, '-') >= 3;
}

/// An empty cell gives 0, which is permanent.
std::uint64_t ttl_of(const CsvRow& row, std::size_t column) {
  const std::string cell(column < row.cells.size() ? without_blanks(row.cells[column]) : "");
  if (cell.empty()) return 0;
  const std::optional<std::uint64_t> milliseconds = parse_ttl(cell);
  if (!milliseconds) throw BadInput(row.line, kTtlOfKey);
  if (cell.size() > 4 && cell[cell.size() - 4] == '.' && parse_number(cell.substr(cell.size() - 3)))
    throw BadInput(row.line, "the point in its ttl may separate thousands; write whole seconds");
  return *milliseconds;
}

Record record_of(CsvRow row, const CsvLayout& layout) {
  if (row.width() > layout.width)
    throw BadInput(
        row.line,
        "it has too many columns; put quotes around a value that has the separator in it");
  if (row.cells.size() <= std::max(layout.key, layout.value))
    throw BadInput(row.line, "it has too few columns for a key and a value");
  Record record{
      .key = row.cells[layout.key], .value = std::move(row.cells[layout.value]), .line = row.line};
  if (layout.ttl) record.ttl_ms = ttl_of(row, *layout.ttl);
  if (record.key.empty()) throw BadInput(row.line, "a key cannot be empty");
  if (!http::is_utf8(record.key) || !http::is_utf8(record.value))
    throw BadInput(row.line, "it is not UTF-8 text; save the file as CSV UTF-8");
  return record;
}

/// Tells where cells are not stored as the file has them, or may have been meant otherwise.
class CellWarnings {
 public:
  explicit CellWarnings(const CsvLayout& layout) : layout_(layout) {}

  void look_at(const CsvRow& row) {
    if (row.is_padded)
      note(row, layout_.header.is_padded ? "blanks around a cell are left out, as in the header"
                                         : "blanks around a cell are stored");
    if (std::ranges::contains(row.nulls, layout_.value))
      note(row, "NULL is stored as an empty value");
  }

  void add_to(SourceReport& report) const {
    for (const Finding& one : findings_)
      report.warnings.push_back(
          "line " + std::to_string(one.first_line) + ": " + std::string(one.text) +
          (one.rows > 1 ? " (such rows: " + std::to_string(one.rows) + ")" : ""));
  }

 private:
  struct Finding {
    std::string_view text;
    std::uint64_t first_line = 0, rows = 0;
  };

  void note(const CsvRow& row, std::string_view text) {
    const auto known = std::ranges::find(findings_, text, &Finding::text);
    ++(known != findings_.end() ? *known : findings_.emplace_back(Finding{text, row.line})).rows;
  }

  const CsvLayout& layout_;
  std::vector<Finding> findings_;
};

/// Passes records on. It holds back one that names a sum, until it is known whether that is last.
class TotalRowFilter {
 public:
  explicit TotalRowFilter(const RecordSink& sink) : sink_(sink) {}

  void add(Record&& record) {
    if (held_) sink_(*std::exchange(held_, std::nullopt));
    if (NumberCheck::names_a_sum(record.key))
      held_ = std::move(record);
    else
      sink_(std::move(record));
  }

  void finish(std::optional<TotalRow> choice, const NumberCheck& numbers) {
    if (held_ && !choice) numbers.refuse_sum(*held_);
    if (held_ && choice != TotalRow::kSkip) sink_(std::move(*held_));
  }

 private:
  const RecordSink& sink_;
  std::optional<Record> held_;
};

}  // namespace

std::string lower_case(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return lower;
}

bool has_csv_header(std::string_view sample) {
  if (sample.starts_with("sep=")) sample.remove_prefix(4);
  // Behind the first = of a .env file, such a line would be a part of a value.
  return layout_by_header({sample.substr(0, sample.find('=')), kSeparators, {}}).has_value();
}

void read_csv(TextInput& text, bool has_tabs, const CsvOptions& options, const RecordSink& sink,
              SourceReport& report) {
  const std::optional<char> declared = declared_separator(text);
  const std::string separators = declared ? std::string(1, *declared) : std::string(kSeparators);
  const std::string_view start = text.ahead(kCsvSampleBytes).substr(0, kCsvSampleBytes);
  // A database's rows may have any number of commas, but a tab only between their cells.
  if (options.quoting.value_or(Quoting::kCsv) != Quoting::kCsv)
    has_tabs = has_tabs || start.substr(0, start.find('\n')).find('\t') != std::string_view::npos;
  CsvLayout layout = layout_of({start, separators, options}, has_tabs && !declared, report);
  if (!layout.header.cells.empty()) {
    layout.header.line += text.line() - 1;
    read_other_titles(layout, options, report);
  }
  const CsvDialect dialect{layout.separator, options.quoting};
  CsvRows rows(text, dialect, layout.header.is_padded);
  CellWarnings warnings(layout);
  QuotingCheck quoting(dialect);
  NumberCheck numbers;
  TotalRowFilter records(sink);
  std::uint64_t titles = 0, headers = 0;
  bool follows_header = false;
  while (auto row = rows.next()) {
    const bool may_be_rule = std::exchange(follows_header, false);
    if (row->line >= layout.header.line) quoting.look_at(*row);
    if (row->line < layout.header.line) {
      if (row->filled_cells() > 1)
        throw BadInput(row->line, "it stands above the header in line " +
                                      std::to_string(layout.header.line) + "; remove or move it");
      ++titles;
    } else if (is_header(*row, layout)) {
      follows_header = ++headers == 1;
    } else if (may_be_rule && is_rule(*row)) {
      report.warnings.push_back("line " + std::to_string(row->line) +
                                ": the rule below the header is left out");
    } else {
      warnings.look_at(*row);
      Record record = record_of(std::move(*row), layout);
      numbers.look_at(record);
      records.add(std::move(record));
    }
  }
  quoting.refuse_if_unclear();
  if (headers == 0 && options.key_column.empty()) numbers.refuse_text_above_numbers();
  records.finish(options.total_row, numbers);
  if (titles > 0)
    report.warnings.push_back("rows above the header that are left out: " + std::to_string(titles));
  if (headers > 1)
    report.warnings.push_back("repeated headers that are left out: " + std::to_string(headers - 1));
  warnings.add_to(report);
}

}  // namespace cairn::tools::transfer
