#include "tools/bench/verdicts/compare.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <new>

#include "tools/bench/text/columns.h"
#include "tools/bench/text/text.h"
#include "tools/bench/verdicts/slo.h"
#include "tools/bench/verdicts/statistics.h"
#include "tools/lib/output/console.h"
#include "tools/lib/text/json_view.h"
#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/read_file.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::bench {
namespace {

constexpr double kLikely = 0.05;
constexpr std::size_t kRunsMin = 4;  // fewer cannot differ with p < 0.05
constexpr std::size_t kSecondsMin = 4;
// Three runs each show a difference all the same, if their p99s lie this many times apart.
constexpr std::size_t kRunsForClearGap = 3;
constexpr double kClearGap = 2;
constexpr double kAnswersForP99 = 100;
// Errors come in bursts, so their shares must differ more surely, and by a quarter or by a point.
constexpr double kErrorsLikely = 0.01;
constexpr double kErrorsFactor = 1.25;
constexpr double kErrorsPoints = 1;
// A search has one sample, and repeated searches of a steady cluster differ by almost a tenth.
constexpr double kThreshold = 0.02, kKneeThreshold = 0.1;

/// Returns NaN for a figure that was turned into text.
double number(const boost::json::object& object, std::string_view name) {
  const auto* value = object.if_contains(name);
  if (value != nullptr && value->is_string()) return std::nan("");
  return value != nullptr && value->is_number() ? value->to_number<double>() : 0;
}

Difference compare(const char* what, const std::vector<double>& a, const std::vector<double>& b,
                   bool more_is_better, double threshold) {
  Difference d{what, median_of(a), median_of(b), mann_whitney(a, b), a.size(), b.size()};
  if (d.a <= 0 || d.p >= kLikely) return d;
  const double change = d.b / d.a - 1;
  if (std::abs(change) < threshold) return d;
  d.verdict =
      (change > 0) == more_is_better ? Difference::Verdict::kBetter : Difference::Verdict::kWorse;
  return d;
}

int refuse(const std::string& text) {
  return fail(2, text);
}

const char* word(Difference::Verdict verdict) {
  switch (verdict) {
    case Difference::Verdict::kBetter:
      return "better";
    case Difference::Verdict::kWorse:
      return "worse";
    case Difference::Verdict::kSame:
      break;
  }
  return "no difference shown";
}

void add_counts(const boost::json::object& run, Measured& measured) {
  measured.due += number(run, "ops") + number(run, "not_sent");
  measured.failed += number(run, "errors") + number(run, "not_sent");
}

void read_settings(const boost::json::object& report, Measured& measured) {
  const boost::json::object settings = json_part(report, "settings");
  for (const auto& member : settings)
    measured.settings[std::string(member.key())] = json_text(settings, member.key());
  measured.settings["clients"] = json_text(report, "clients");
  const double offered = number(report, "offered_per_second");
  measured.settings["rate"] = offered > 0 ? fixed(offered, 1) : "";
  const boost::json::object environment = json_part(report, "environment");
  for (const char* name : {"cpu", "cores", "kernel", "filesystem", "build", "version"})
    measured.settings[name] = json_text(environment, name);
  for (const auto& warning : json_array(report, "warnings"))
    if (warning.is_string()) measured.warnings.emplace_back(warning.get_string());
}

void read_knee(const boost::json::object& report, Measured& measured) {
  if (!report.contains("targets")) return;
  const bool is_capacity = report.contains("capacity");
  measured.knee = {is_capacity, number(report, is_capacity ? "capacity" : "knee"),
                   number(report, "lowest_failed"), json_text(report, "cut_short") == "true"};
  std::string& targets = measured.settings["targets"];
  for (const auto& target : json_array(report, "targets"))
    if (target.is_object())
      targets += (targets.empty() ? "" : ",") + json_text(target.get_object(), "clause");
  // The search has chosen these.
  if (is_capacity)
    for (const char* name : {"rate", "clients", "connections"}) measured.settings.erase(name);
}

/// A setting that only one of the two versions of kvbench tells is left out.
std::string notes_on(const Measured& a, const Measured& b) {
  const auto shown = [](const std::string& value) {
    return value.empty() ? "none" : printable(value);
  };
  std::string out;
  for (const auto& [name, value] : a.settings) {
    const auto other = b.settings.find(name);
    if (other == b.settings.end() || other->second == value) continue;
    out +=
        "  " + printable(name) + ": " + shown(value) + " in A, " + shown(other->second) + " in B\n";
  }
  if (!out.empty()) out.insert(0, "warning: the settings differ:\n");
  for (const std::string& text : a.warnings) out += "warning: in A, " + printable(text) + "\n";
  for (const std::string& text : b.warnings) out += "warning: in B, " + printable(text) + "\n";
  return out;
}

Row row_of(const Difference& d, std::string a, std::string b) {
  return {d.what,         std::move(a),
          std::move(b),   d.a > 0 && d.samples_b > 0 ? fixed(d.b / d.a, 3) : "",
          fixed(d.p, 4),  std::to_string(d.samples_a) + ", " + std::to_string(d.samples_b),
          word(d.verdict)};
}

bool has_enough_runs(const Measured& a, const Measured& b) {
  return std::min(a.runs.rates.size(), b.runs.rates.size()) >= kRunsMin;
}

/// The median of single seconds hides a stall that comes every few seconds, but a run's p99 has it.
std::optional<Difference> gap_between_few_runs(const Measured& a, const Measured& b,
                                               double threshold) {
  using enum Difference::Verdict;
  const std::vector<double>&of_a = a.runs.p99s, &of_b = b.runs.p99s;
  if (has_enough_runs(a, b) || std::min(of_a.size(), of_b.size()) < kRunsForClearGap)
    return std::nullopt;
  const auto is_above = [threshold](const auto& high, const auto& low) {
    return std::ranges::min(high) > 0 &&
           std::ranges::min(high) >= std::max(kClearGap, 1 + threshold) * std::ranges::max(low);
  };
  Difference d = compare("p99 (runs)", of_a, of_b, false, threshold);
  d.verdict = is_above(of_b, of_a) ? kWorse : is_above(of_a, of_b) ? kBetter : kSame;
  return d;
}

/// Shows the runs' own p99s if they are too few for the test, and says what the verdicts lack.
std::string notes_on_samples(const Measured& a, const Measured& b) {
  std::string p99s, warnings;
  for (const auto& [name, one] : {std::pair("A", &a), std::pair("B", &b)}) {
    std::string list;
    for (const double p99 : one->runs.p99s)
      list += (list.empty() ? "" : ", ") + format_latency(1000 * p99);
    if (!list.empty()) p99s += std::string("p99 of each run of ") + name + ": " + list + "\n";
    const double answers = has_enough_runs(a, b) ? (one->due - one->failed) /
                                                       static_cast<double>(one->runs.rates.size())
                                                 : median_of(one->seconds.rates);
    if (answers > 0 && answers < kAnswersForP99)
      warnings += std::string("warning: too few answers for a verdict on the p99: ") + name +
                  " has " + fixed(answers, 0) + " in a sample, and it needs " +
                  fixed(kAnswersForP99, 0) + "\n";
  }
  if (has_enough_runs(a, b)) return warnings;
  return p99s + warnings +
         "warning: too few runs for a sure verdict, since single seconds can hide a stall: measure "
         "with --runs 5\n";
}

int print_comparison(const Measured& a, const Measured& b, double threshold) {
  const Difference errors = error_difference(a, b);
  const bool fails_more = errors.verdict == Difference::Verdict::kWorse;
  // A p99 leaves out what has failed, so errors flatter that of A. They never raise a rate.
  const bool is_flattered =
      errors.verdict == Difference::Verdict::kBetter && errors.a >= errors.b + kErrorsPoints;
  std::vector<Difference> found = differences(a, b, threshold);
  const auto gap = gap_between_few_runs(a, b, threshold);
  if (std::min(found[0].samples_a, found[0].samples_b) < kSecondsMin && !fails_more &&
      !(gap && gap->verdict == Difference::Verdict::kWorse && !is_flattered))
    return refuse("too few samples: measure with --runs 5, or for some seconds more");
  const std::size_t tested = found.size();
  if (gap) found.push_back(*gap);
  std::vector<Row> rows{{printable(a.workload), "A", "B", "B/A", "p", "samples", ""}};
  bool worse = fails_more;
  for (std::size_t i = 0; i < found.size(); ++i) {
    const Difference& d = found[i];
    const bool is_rate = i == 0;
    const auto shown = [is_rate](double figure, std::size_t samples) -> std::string {
      if (samples == 0) return "none";
      return is_rate ? fixed(figure, 1) : format_latency(1000 * figure);
    };
    rows.push_back(row_of(d, shown(d.a, d.samples_a), shown(d.b, d.samples_b)));
    const bool is_worse = d.verdict == Difference::Verdict::kWorse;
    const bool flatters_a = !is_rate && is_flattered;
    if (i < tested && std::min(d.samples_a, d.samples_b) < kSecondsMin) {
      rows.back().back() = "too few samples";
    } else if (is_worse ? flatters_a : fails_more && d.verdict == Difference::Verdict::kBetter) {
      rows.back().back() = "not comparable";
    } else {
      worse |= is_worse;
    }
  }
  rows.push_back(row_of(errors, fixed(errors.a, 3) + " %", fixed(errors.b, 3) + " %"));
  if (!print(in_columns(rows) + notes_on_samples(a, b) + notes_on(a, b)))
    return refuse("the output cannot be written");
  return worse ? 1 : 0;
}

bool is_below(const Knee& low, const Knee& high, double threshold) {
  return low.failed > 0 && low.failed <= high.held && low.held <= (1 - threshold) * high.held;
}

/// The latencies of two searches are those of different rates, so only the rates are compared.
int print_knees(const Measured& a, const Measured& b, double threshold) {
  using enum Difference::Verdict;
  const Knee &of_a = *a.knee, &of_b = *b.knee;
  if (of_a.was_cut_short || of_b.was_cut_short)
    return refuse(std::string(of_a.was_cut_short ? "A" : "B") + " was cut short: measure it again");
  const auto verdict = is_below(of_b, of_a, threshold)   ? kWorse
                       : is_below(of_a, of_b, threshold) ? kBetter
                                                         : kSame;
  const auto shown = [](double rate) { return rate > 0 ? fixed(rate, 0) : "none"; };
  const std::vector<Row> rows{
      {printable(a.workload), "A", "B", "B/A", ""},
      {of_a.is_capacity ? "capacity" : "knee", shown(of_a.held), shown(of_b.held),
       of_a.held > 0 ? fixed(of_b.held / of_a.held, 3) : "", word(verdict)},
      {"lowest rate that failed", shown(of_a.failed), shown(of_b.failed), "", ""}};
  if (!print(in_columns(rows) + notes_on(a, b))) return refuse("the output cannot be written");
  return verdict == kWorse ? 1 : 0;
}

/// An error, or an empty text.
std::string read_measured(const std::string& path, Measured& measured) {
  constexpr std::size_t kReportBytesMax = 64u << 20;
  // A parsed value takes many times the memory of its text, so the values have a limit too.
  constexpr std::ptrdiff_t kReportValuesMax = 2'000'000;
  const auto begins_value = [](char c) { return c == ',' || c == '[' || c == '{'; };
  try {
    std::string why;
    auto bytes = read_file(path, kReportBytesMax, why);
    if (!bytes) return why;
    const std::string text = plain_file_text(std::move(*bytes));
    if (std::ranges::count_if(text, begins_value) > kReportValuesMax)
      return path + " has more than " + std::to_string(kReportValuesMax) +
             " values, so it is not what kvbench --output json wrote";
    if (read_report(text, measured)) return "";
  } catch (const std::bad_alloc&) {
    return path + " does not fit into the memory that kvbench may use";
  }
  return path + " is not what kvbench --output json wrote";
}

}  // namespace

bool read_report(std::string_view json, Measured& measured) {
  const auto object = json_object(json);
  measured.workload = json_text(object, "workload");
  if (measured.workload.empty() || !object.contains("latency_us")) return false;
  for (const auto& entry : json_array(object, "runs")) {
    const auto* run = entry.if_object();
    if (run == nullptr) return false;
    measured.runs.rates.push_back(number(*run, "ops_per_second"));
    const auto* latency = run->if_contains("latency_us");
    if (latency == nullptr || !latency->is_object()) return false;
    if (measured.runs.rates.back() != 0)
      measured.runs.p99s.push_back(number(latency->as_object(), "p99"));
    if (run->contains("ops")) add_counts(*run, measured);
  }
  // A ramp, and a file of 0.4.0 or before, have the counts only of the run that they show.
  if (measured.due == 0) add_counts(object, measured);
  if (std::isnan(measured.due + measured.failed)) return false;
  read_settings(object, measured);
  read_knee(object, measured);
  if (measured.knee && std::isnan(measured.knee->held + measured.knee->failed)) return false;
  const double width = std::max(number(object, "series_seconds"), 1.0);
  const auto& series = json_array(object, "series");
  // The first and the last second are not whole.
  for (std::size_t i = 1; i + 1 < series.size(); ++i) {
    const auto* second = series.at(i).if_object();
    if (second == nullptr) return false;
    measured.seconds.rates.push_back(number(*second, "ops") / width);
    // A run or a second in which nothing succeeded has no latency, rather than one of 0.
    if (measured.seconds.rates.back() != 0)
      measured.seconds.p99s.push_back(number(*second, "p99_us"));
  }
  for (const auto* figures :
       {&measured.runs.rates, &measured.runs.p99s, &measured.seconds.rates, &measured.seconds.p99s})
    for (const double figure : *figures)
      if (std::isnan(figure)) return false;
  return true;
}

std::vector<Difference> differences(const Measured& a, const Measured& b, double threshold) {
  const bool by_runs = has_enough_runs(a, b);
  const Samples& of_a = by_runs ? a.runs : a.seconds;
  const Samples& of_b = by_runs ? b.runs : b.seconds;
  const char* rates = by_runs ? "ops a second (runs)" : "ops a second (seconds)";
  const char* p99s = by_runs ? "p99 (runs)" : "p99 (seconds)";
  return {compare(rates, of_a.rates, of_b.rates, true, threshold),
          compare(p99s, of_a.p99s, of_b.p99s, false, threshold)};
}

Difference error_difference(const Measured& a, const Measured& b) {
  const auto percent_of = [](const Measured& m) { return m.due > 0 ? 100 * m.failed / m.due : 0; };
  Difference d{"errors, or never sent",
               percent_of(a),
               percent_of(b),
               two_proportions(a.failed, a.due, b.failed, b.due),
               static_cast<std::size_t>(std::clamp(a.due, 0.0, 1e18)),
               static_cast<std::size_t>(std::clamp(b.due, 0.0, 1e18))};
  const auto [low, high] = std::minmax(d.a, d.b);
  if (d.p < kErrorsLikely && (high >= kErrorsFactor * low || high >= low + kErrorsPoints))
    d.verdict = d.b > d.a ? Difference::Verdict::kWorse : Difference::Verdict::kBetter;
  return d;
}

int compare_main(const std::vector<std::string>& arguments) {
  std::vector<std::string> files = arguments;
  std::optional<double> threshold;
  if (files.size() == 4 && files[0] == "--threshold") {
    const auto percent = parse_decimal(
        std::string_view(files[1]).substr(0, files[1].size() - files[1].ends_with('%')));
    if (!percent) return refuse("--threshold: \"" + files[1] + "\" is not a number of percent");
    threshold = *percent / 100;
    files.erase(files.begin(), files.begin() + 2);
  }
  if (files.size() != 2) return refuse("kvbench compare [--threshold PERCENT] A.json B.json");
  Measured measured[2];
  for (std::size_t i = 0; i < 2; ++i) {
    if (auto wrong = read_measured(files[i], measured[i]); !wrong.empty()) return refuse(wrong);
  }
  if (measured[0].workload != measured[1].workload) {
    return refuse("one file is of " + measured[0].workload + ", the other of " +
                  measured[1].workload);
  }
  const auto& [a, b] = measured;
  const auto is_capacity = [](const Measured& one) { return one.knee && one.knee->is_capacity; };
  if (is_capacity(a) != is_capacity(b))
    return refuse("only one of the files is of --capacity: measure both in the same way");
  // A higher p99 at B's knee counts against it, unless that knee is the higher one.
  if (is_capacity(a) || (a.knee && b.knee && a.knee->held < b.knee->held))
    return print_knees(a, b, threshold.value_or(kKneeThreshold));
  return print_comparison(a, b, threshold.value_or(kThreshold));
}

}  // namespace cairn::tools::bench
