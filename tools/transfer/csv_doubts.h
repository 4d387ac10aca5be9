// What only a whole table shows: that it can be read in two ways, between which the user must
// choose. Each check looks at every row, and then throws BadInput or lets the table pass.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "tools/transfer/csv_rows.h"

namespace cairn::tools::transfer {

/// Databases write tabs and bars without CSV's quotes, and COPY writes backslashes in their place.
class QuotingCheck {
 public:
  explicit QuotingCheck(CsvDialect dialect) : dialect_(dialect) {}

  void look_at(const CsvRow& row);
  void refuse_if_unclear() const;

 private:
  CsvDialect dialect_;
  std::uint64_t quote_line_ = 0, backslash_line_ = 0;  // the first of each; 0: there is none
  bool is_csv_ = false;                                // A row has quotes that only CSV explains.
  bool may_be_copy_ = true;
};

/// Titles and sums must not become keys.
class NumberCheck {
 public:
  /// Says whether a key such as "Total" announces a sum.
  [[nodiscard]] static bool names_a_sum(std::string_view key);

  void look_at(const Record& record);
  void refuse_text_above_numbers() const;
  void refuse_sum(const Record& last) const;

 private:
  struct Column {
    bool begins_with_text = false;
    std::uint64_t numbers = 0, texts = 0;
  };

  std::uint64_t first_line_ = 0;
  std::array<Column, 2> columns_{};  // of the keys and of the values
  std::array<double, 2> sums_{};     // of the values, with a decimal point and a decimal comma
};

}  // namespace cairn::tools::transfer
