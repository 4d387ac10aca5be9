#include "benchmarks/embedded/report.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <iomanip>
#include <sstream>
#include <string>
#include <utility>

namespace cairn::embedded {
namespace {

constexpr std::array kUnitNames{"items/s", "bytes", "number"};

double median(std::vector<double> values) {
  std::sort(values.begin(), values.end());
  return (values[(values.size() - 1) / 2] + values[values.size() / 2]) / 2;
}

struct Summary {
  double value = 0, cpu_us = 0, ratio = 0;
};

/// Rounds to three significant digits.
double rounded(double value) {
  if (value <= 0) return 0;
  const double step = std::pow(10, std::floor(std::log10(value)) - 2);
  return std::round(value / step) * step;
}

double median_of(const std::vector<Measurement>& rounds, double Measurement::*field) {
  std::vector<double> values;
  values.reserve(rounds.size());
  for (const Measurement& one : rounds) values.push_back(one.*field);
  return median(std::move(values));
}

/// The ratio is the quotient of the two figures as the table prints them.
Summary summary_of(const Row& row, std::size_t store) {
  const double value = median_of(row.stores[store], &Measurement::value);
  const double first = rounded(median_of(row.stores.front(), &Measurement::value));
  return {value, median_of(row.stores[store], &Measurement::cpu_us),
          first != 0 ? rounded(value) / first : 0};
}

std::string cell_of(const Row& row, std::size_t store) {
  const Summary summary = summary_of(row, store);
  const double value = rounded(summary.value);
  std::ostringstream cell;
  if (row.unit == Unit::kNumber)
    cell << value;
  else if (row.unit == Unit::kItemsPerSecond)
    cell << value / 1e3 << " k/s";
  else if (value < 1e6)
    cell << value / 1e3 << " kB";
  else
    cell << value / 1e6 << " MB";
  if (store != 0 && row.unit != Unit::kNumber)
    cell << " (" << std::setprecision(summary.ratio < 1 ? 2 : 3) << summary.ratio << ')';
  return cell.str();
}

}  // namespace

void write_table(std::ostream& out, const Plan& plan, const std::vector<Row>& rows) {
  constexpr int kTitleWidth = 35, kCellWidth = 19;
  const auto line = [&](const std::string& title, const auto& cell) {
    out << "| " << std::left << std::setw(kTitleWidth) << title << std::right;
    for (std::size_t store = 0; store < plan.stores.size(); ++store)
      out << " | " << std::setw(kCellWidth) << cell(store);
    out << " |\n";
  };
  line("(ratio to " + plan.stores.front().name + ")",
       [&](std::size_t store) { return plan.stores[store].name; });
  line("---", [](std::size_t) { return "---:"; });
  for (const Row& row : rows)
    line(row.title, [&](std::size_t store) { return cell_of(row, store); });
}

void write_json(std::ostream& out, const Plan& plan, const std::vector<Row>& rows) {
  const std::size_t data_bytes = plan.keys * (key_of(0).size() + plan.value_bytes);
  out << std::setprecision(10) << R"({"keys":)" << plan.keys << R"(,"data_bytes":)" << data_bytes
      << R"(,"rows":[)";
  for (const Row& row : rows) {
    out << (&row == rows.data() ? "\n" : ",\n") << R"({"id":")" << row.id << R"(","unit":")"
        << kUnitNames.at(static_cast<std::size_t>(row.unit)) << R"(","stores":{)";
    for (std::size_t store = 0; store < plan.stores.size(); ++store) {
      const Summary summary = summary_of(row, store);
      out << (store == 0 ? "\n \"" : ",\n \"") << plan.stores[store].name << R"(":{"value":)"
          << summary.value << R"(,"ratio":)" << summary.ratio;
      if (row.unit == Unit::kItemsPerSecond) out << R"(,"cpu_us":)" << summary.cpu_us;
      const char* separator = R"(,"rounds":[)";
      for (const Measurement& one : row.stores[store])
        out << std::exchange(separator, ",") << one.value;
      out << "]}";
    }
    out << "}}";
  }
  out << "]}\n";
}

}  // namespace cairn::embedded
