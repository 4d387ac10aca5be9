#include "tools/transfer/csv_rows.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/units.h"
#include "tools/transfer/failure.h"

namespace cairn::tools::transfer {
namespace {

constexpr std::size_t kColumnsMax = 16'384;
constexpr std::size_t kTitlePaddingMax = 64;

/// Takes what follows a backslash of COPY from the front of `rest`, which is not empty.
char take_copy_escape(std::string_view& rest) {
  constexpr std::string_view kLetters = "bfnrtv", kControls = "\b\f\n\r\t\v";
  const bool is_hex = rest[0] == 'x';
  const std::string_view digits = is_hex ? rest.substr(1, 2) : rest.substr(0, 3);
  unsigned code = 0;
  const auto [end, error] =
      std::from_chars(digits.data(), digits.data() + digits.size(), code, is_hex ? 16 : 8);
  if (error == std::errc()) {
    rest.remove_prefix(static_cast<std::size_t>(end - rest.data()));
    return static_cast<char>(code);
  }
  const char first = rest[0];
  rest.remove_prefix(1);
  const std::size_t letter = kLetters.find(first);
  return letter == std::string_view::npos ? first : kControls[letter];
}

}  // namespace

std::size_t CsvRow::width() const {
  std::size_t count = cells.size();
  while (count > 0 && without_blanks(cells[count - 1]).empty()) --count;
  return count;
}

std::size_t CsvRow::filled_cells() const {
  return std::ranges::count_if(cells, [](const std::string& cell) { return !cell.empty(); });
}

std::optional<std::size_t> CsvRow::column(std::string_view title) const {
  auto found = std::ranges::find(cells, title);
  if (found == cells.end())
    found = std::ranges::find_if(cells, [title](const std::string& cell) {
      return cell.size() < title.size() + kTitlePaddingMax &&
             lower_case(plain_title(cell)) == lower_case(title);
    });
  if (found == cells.end()) return std::nullopt;
  return found - cells.begin();
}

std::optional<CsvRow> CsvRows::next() {
  while (!text_.ahead().empty()) {
    row_ = {.line = text_.line()};
    bytes_ = 0;
    do read_cell();
    while (takes(dialect_.separator));
    takes('\n');
    if (row_.width() > 0 || !row_.nulls.empty()) return std::move(row_);
  }
  return std::nullopt;
}

bool CsvRows::takes(char wanted) {
  if (!text_.ahead().starts_with(wanted)) return false;
  wanted == '\n' ? text_.skip_line_end() : text_.skip(1);
  if (++bytes_ > 2 * kValueBytesMax) throw BadInput(row_.line, "the row is too long");
  return true;
}

void CsvRows::append_until(char stop, std::string& cell) {
  const char stops[] = {stop, '\n'};
  for (std::string_view text = text_.ahead(); !text.empty(); text = text_.ahead()) {
    const std::size_t size = std::min(text.size(), text.find_first_of({stops, 2}));
    cell += text.substr(0, size);
    text_.skip(size);
    if ((bytes_ += size) > 2 * kValueBytesMax) throw BadInput(row_.line, "the row is too long");
    if (size < text.size()) return;
  }
}

bool CsvRows::append_line_end(std::string& cell) {
  if (!text_.ahead().starts_with('\n')) return false;
  cell += text_.written_line_end();
  return takes('\n');
}

void CsvRows::read_cell() {
  if (row_.cells.size() == kColumnsMax) throw BadInput(row_.line, "it has too many columns");
  std::string& cell = row_.cells.emplace_back();
  const Quoting quoting = dialect_.quoting.value_or(Quoting::kCsv);
  if (quoting == Quoting::kCopy) return read_escaped(cell);
  while (takes(' ')) cell += ' ';
  if (quoting == Quoting::kCsv && takes('"')) return read_quoted(cell);
  append_until(dialect_.separator, cell);
  if (cell.contains('\\')) row_.has_backslash = true;
  if (without_blanks(cell).size() == cell.size()) return;
  row_.is_padded = true;
  if (trims_) cell = std::string(without_blanks(cell));
}

void CsvRows::read_quoted(std::string& cell) {
  ++row_.quoted_cells;
  for (cell.clear();;) {
    append_until('"', cell);
    if (append_line_end(cell)) continue;
    if (!takes('"')) refuse_quotes("the closing quote is missing");
    if (!takes('"')) break;
    cell += '"';
    row_.doubles_a_quote = true;
  }
  std::string rest;
  append_until(dialect_.separator, rest);
  if (!without_blanks(rest).empty())
    refuse_quotes("a cell goes on behind its closing quote; write a quote in it as \"\"");
}

/// A backslash may also stand before a separator or a line end, which is then a part of the cell.
void CsvRows::read_escaped(std::string& cell) {
  std::string written;
  for (append_until(dialect_.separator, written); ends_in_open_escape(written);
       append_until(dialect_.separator, written)) {
    if (takes(dialect_.separator))
      written += dialect_.separator;
    else if (!append_line_end(written))
      throw BadInput(row_.line, "the text ends behind a backslash");
  }
  if (written == "\\N") return row_.nulls.push_back(row_.cells.size() - 1);
  // COPY ends its data with this line.
  if (written == "\\." && row_.cells.size() == 1 && text_.ahead(2).size() < 2) return;
  for (std::string_view rest = written; !rest.empty();) {
    const char first = rest[0];
    rest.remove_prefix(1);
    cell += first == '\\' ? take_copy_escape(rest) : first;
  }
}

void CsvRows::refuse_quotes(const std::string& why) const {
  throw BadInput(row_.line, why + (dialect_.is_in_doubt() ? "; if quotes mean nothing in this "
                                                            "file, give --quoting none or copy"
                                                          : ""));
}

}  // namespace cairn::tools::transfer
