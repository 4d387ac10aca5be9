#include "tools/transfer/csv_doubts.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>

#include "tools/lib/text/units.h"
#include "tools/transfer/failure.h"

namespace cairn::tools::transfer {
namespace {

constexpr std::string_view kDecimalMarks = ".,";

/// Says whether each line of the row would be a whole row if its quotes meant nothing.
bool has_whole_lines(const CsvRow& row, char separator) {
  std::size_t cells = 0;  // of the current line
  for (const std::string& cell : row.cells) {
    ++cells;
    for (const char byte : cell) {
      if (byte == separator) ++cells;
      if (byte == '\n' && std::exchange(cells, 1) != row.cells.size()) return false;
    }
  }
  return cells == row.cells.size();
}

bool has_only_escapes_of_copy(std::string_view cell) {
  for (std::size_t at = 0; (at = cell.find('\\', at)) != std::string_view::npos; at += 2)
    if (cell.substr(at + 1, 1).find_first_of("\\bfnrtvN") != 0) return false;
  return true;
}

/// Reads a number as a spreadsheet shows it, such as $1,234.50.
std::optional<double> shown_number(std::string_view cell, char decimal_mark) {
  constexpr std::size_t kNumberBytesMax = 64;
  if (cell.size() > kNumberBytesMax) return std::nullopt;
  constexpr std::array<std::string_view, 7> kOrnaments{" ", "\u00a0", "\u202f", "$", "€", "£", "%"};
  std::string plain;
  while (!cell.empty()) {
    const auto* const ornament =
        std::ranges::find_if(kOrnaments, [cell](auto one) { return cell.starts_with(one); });
    const bool is_ornament = ornament != kOrnaments.end();
    const bool groups = cell.find_first_of(".,'") == 0 &&
                        std::min(cell.size(), cell.find_first_not_of("0123456789", 1)) == 4;
    if (cell[0] == decimal_mark)
      plain += '.';
    else if (cell.find_first_of("0123456789+-eE") == 0)
      plain += cell[0];
    else if (!groups && !is_ornament)
      return std::nullopt;
    cell.remove_prefix(is_ornament ? ornament->size() : 1);
  }
  char* end = nullptr;
  const double number = std::strtod(plain.c_str(), &end);
  return !plain.empty() && *end == '\0' ? std::optional(number) : std::nullopt;
}

}  // namespace

void QuotingCheck::look_at(const CsvRow& row) {
  if (!dialect_.is_in_doubt()) return;
  if (row.has_backslash && backslash_line_ == 0) backslash_line_ = row.line;
  if (row.has_backslash && !std::ranges::all_of(row.cells, has_only_escapes_of_copy))
    may_be_copy_ = false;
  if (row.quoted_cells == 0) return;
  if (quote_line_ == 0) quote_line_ = row.line;
  const bool is_one_line =
      std::ranges::none_of(row.cells, [](const std::string& cell) { return cell.contains('\n'); });
  is_csv_ = is_csv_ || !has_whole_lines(row, dialect_.separator) ||
            (is_one_line && (row.doubles_a_quote || row.quoted_cells == row.cells.size()));
}

void QuotingCheck::refuse_if_unclear() const {
  if (is_csv_) return;
  if (quote_line_ != 0)
    throw BadInput(quote_line_,
                   "it is unclear whether the quotes belong to the value. Give --quoting csv for a "
                   "spreadsheet, --quoting none for the output of sqlite3 or psql, or --quoting "
                   "copy for that of COPY");
  if (backslash_line_ != 0 && may_be_copy_)
    throw BadInput(backslash_line_,
                   "it is unclear whether the backslash begins an escape. Give --quoting copy for "
                   "the output of PostgreSQL's COPY, or --quoting none to store it");
}

bool NumberCheck::names_a_sum(std::string_view key) {
  if (key.ends_with(':')) key.remove_suffix(1);
  const std::string name = lower_case(without_blanks(key));
  constexpr std::array kNames{"total", "totals", "subtotal", "sum", "summe", "gesamt"};
  return std::ranges::count(kNames, name) > 0 || name.starts_with("total ") ||
         name.ends_with(" total");
}

void NumberCheck::look_at(const Record& record) {
  if (first_line_ == 0 && record.value.empty()) return;  // A caption may stand above the titles.
  if (first_line_ == 0) first_line_ = record.line;
  for (const bool is_value : {false, true}) {
    const std::string& cell = is_value ? record.value : record.key;
    if (cell.empty() || (!is_value && names_a_sum(cell))) continue;
    const std::array numbers{shown_number(cell, kDecimalMarks[0]),
                             shown_number(cell, kDecimalMarks[1])};
    Column& column = columns_[is_value ? 1 : 0];
    ++(numbers[0] || numbers[1] ? column.numbers : column.texts);
    if (record.line == first_line_) column.begins_with_text = column.texts > 0;
    if (!is_value || names_a_sum(record.key)) continue;
    for (std::size_t i = 0; i < sums_.size(); ++i) sums_[i] += numbers[i].value_or(0);
  }
}

void NumberCheck::refuse_text_above_numbers() const {
  for (const Column& column : columns_)
    if (column.begins_with_text && column.texts == 1 && column.numbers > 0)
      throw BadInput(first_line_,
                     "it has text above numbers, and may be the titles. Name them with "
                     "--key-column and --value-column, or store it as a key with --key-column 1 "
                     "--value-column 2");
}

void NumberCheck::refuse_sum(const Record& last) const {
  bool is_sum = last.value.empty();  // Its sums may be in other columns.
  for (std::size_t i = 0; i < sums_.size() && columns_[1].numbers > 1; ++i) {
    const std::optional<double> total = shown_number(last.value, kDecimalMarks[i]);
    is_sum = is_sum || (total && std::abs(*total - sums_[i]) <= 1e-9 * std::abs(*total));
  }
  if (is_sum)
    throw BadInput(place_of(last) +
                   ": it looks like the sum of the rows above. Give --total-row skip to leave it "
                   "out, or --total-row keep to store it");
}

}  // namespace cairn::tools::transfer
