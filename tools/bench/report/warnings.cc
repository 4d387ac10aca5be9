// What a reader must know before trusting a run's figures. Every form of the report has it.
#include <algorithm>

#include "tools/bench/report/report.h"
#include "tools/bench/text/text.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::bench {
namespace {

std::string latency_at(const Histogram& histogram, double share) {
  return format_latency(static_cast<double>(histogram.quantile(share)));
}

std::string missed_rate(const RunReport& run) {
  const Tally& tally = run.tally;
  if (run.offered <= 0 || tally.keeps_up_with(run.offered)) return "";
  std::string why;
  const auto add = [&why](const std::string& cause) { why += (why.empty() ? "" : "; ") + cause; };
  if (tally.errors > 0) add(tally.errors_text());
  if (tally.not_sent > 0) add(std::to_string(tally.not_sent) + " were never sent");
  if (const double behind = tally.seconds_behind(run.offered); behind >= 1 && tally.not_sent == 0)
    add("the run ended " + format_latency(behind * 1e9) + " behind its schedule");
  if (tally.latency.mean() > 1.5 * tally.service.mean())
    add("operations waited " + format_latency(tally.latency.mean() - tally.service.mean()) +
        " on the mean to be sent: raise --clients, unless the bottleneck is elsewhere");
  if (why.empty()) why = "answers took up to " + latency_at(tally.latency, 1);
  const int digits = run.offered < 100 ? 1 : 0;
  return "the offered rate was missed, with " + fixed(tally.per_second(), digits) + " of " +
         fixed(run.offered, digits) + " a second: " + why;
}

/// A closed loop sends nothing while it waits, so a stop counts only once for each client.
std::string hidden_gap(const Report& report, const RunReport& run) {
  const Tally& tally = run.tally;
  const auto longest = static_cast<double>(std::max(tally.latency.max(), tally.failing.max()));
  const double noticeable = std::clamp(0.05 * tally.seconds(), 0.1, 0.5) * 1e9;
  if (report.open_loop || tally.latency.count() == 0 || longest < noticeable ||
      longest < 5 * static_cast<double>(tally.latency.quantile(0.99)))
    return "";
  std::string text = "a client waited through a gap of " + format_latency(longest);
  const auto& slots = tally.series.slots();
  const auto slot = std::ranges::find_if(slots, [longest](const Series::Slot& one) {
    return static_cast<double>(one.latency.max()) == longest;
  });
  if (slot != slots.end())
    text += " that ended in second " +
            std::to_string((slot - slots.begin()) * tally.series.width().count());
  text += ", which the p99 of " + latency_at(tally.latency, 0.99) +
          " hides, because a closed loop sends nothing while it waits";
  if (report.fill_keys > 0) return text;
  return text + ". Measure latency with --rate, such as --rate " +
         fixed(std::max(1.0, tally.per_second() / 2), 0);
}

/// The figures are of one run, so what went wrong in the others is told here.
void add_other_runs(const Report& report, std::vector<std::string>& warnings) {
  constexpr std::size_t kNamedMax = 5;
  std::size_t troubled = 0;
  for (std::size_t i = 0; i < report.runs.size(); ++i) {
    const RunReport& run = report.runs[i];
    std::string text = missed_rate(run);
    if (text.empty() && run.tally.errors > 0) text = run.tally.errors_text();
    if (text.empty()) text = hidden_gap(report, run);
    if (i == report.median || text.empty() || ++troubled > kNamedMax) continue;
    warnings.push_back("in run " + std::to_string(i + 1) + ", which is not shown, " + text);
  }
  if (troubled > kNamedMax)
    warnings.push_back("further runs with errors, a gap or a missed rate: " +
                       std::to_string(troubled - kNamedMax));
}

void add_too_few_answers(const Report& report, std::vector<std::string>& warnings) {
  std::uint64_t fewest =
      std::min(report.shown().tally.operations, report.diagnosed().tally.operations);
  for (const RunReport& run : report.runs) fewest = std::min(fewest, run.tally.operations);
  const auto warn = [&](const std::string& verdict, std::uint64_t answers, std::uint64_t needed) {
    warnings.push_back("too few answers for " + verdict + ": it needs " + std::to_string(needed) +
                       ", and has " + std::to_string(answers) + "; " +
                       (report.seeks_capacity ? "raise --duration" : "measure for longer"));
  };
  if (report.has_too_few_for_capacity())
    return warn("a capacity", report.shown().tally.operations,
                answers_for_capacity(report.targets));
  for (const Clause& clause : report.ramp.empty() ? report.clauses : report.targets)
    if (fewest < answers_needed(clause))
      warn("a verdict on " + clause.text, fewest, answers_needed(clause));
}

void add_missing_load(const Report& report, std::vector<std::string>& warnings) {
  const Tally& tally = report.shown().tally;
  const AppliedLoad& load = tally.applied;
  const auto only = [](std::size_t some, std::size_t all) {
    return "only " + std::to_string(some) + " of the " + std::to_string(all);
  };
  if (load.connections < load.connections_asked)
    warnings.push_back(only(load.connections, load.connections_asked) +
                       " connections were open at once, so the clients of " +
                       std::to_string(load.connections_asked - load.connections) +
                       " could not connect: see ulimit -n, and the servers' limits");
  std::string dead;
  for (const auto& [url, why] : load.dead_endpoints)
    dead.append(dead.empty() ? "" : ", ").append(url).append(" (" + printable(why) + ")");
  if (!dead.empty() && report.chaos.empty())
    warnings.push_back("no client is connected to " + dead);
  if (load.threads != 0 && load.threads < report.threads)
    warnings.push_back(only(load.threads, report.threads) +
                       " --threads had work: each needs a connection of its own");
  if (!report.open_loop && tally.in_flight() < static_cast<double>(load.slots) / 2)
    warnings.push_back(
        "on the mean only " + fixed(tally.in_flight(), 1) + " of " + std::to_string(load.slots) +
        " operations were in flight, so the store saw fewer --clients than were asked for");
}

/// Returns the largest share among the runs and steps on which the result rests.
double largest_share(const Report& report, double RunReport::*share) {
  double largest = std::max(report.shown().*share, report.diagnosed().*share);
  for (const RunReport& run : report.runs) largest = std::max(largest, run.*share);
  return largest;
}

void add_disturbances(const Report& report, std::vector<std::string>& warnings) {
  // Steal time comes in pauses of many milliseconds, so a little of it decides a p99.
  constexpr double kOthersMax = 0.3, kStolenMax = 0.05;
  if (const double stolen = largest_share(report, &RunReport::stolen_share); stolen >= kStolenMax)
    warnings.push_back("this virtual machine's host withheld " + fixed(100 * stolen, 0) +
                       " % of its CPU time (steal time), so latencies may be too high, and vary");
  if (const double others = largest_share(report, &RunReport::others_share); others >= kOthersMax)
    warnings.push_back("other programs took " + fixed(100 * others, 0) +
                       " % of this machine's processors, so the figures may be too poor, and vary");
  for (const RampStep& step : report.ramp)
    if (step.met() && !step.first_try.empty())
      warnings.push_back(fixed(step.run.offered, 0) +
                         " a second held only when the step was repeated: " + step.first_try);
}

}  // namespace

std::string advice_on_value_size(const Tally& tally, std::size_t value_size) {
  if (!tally.errors_by_code.contains("too_large")) return "";
  const std::string size = format_bytes(value_size);
  return "values of " + size +
         " are over the store's limit, which is 1MiB by default: lower --value-size, or start the "
         "nodes with --value-bytes-max " +
         size + " (with --cluster, by --node-flags)";
}

std::vector<std::string> warnings_of(const Report& report) {
  const RunReport& run = report.shown();
  std::vector<std::string> warnings{missed_rate(run), hidden_gap(report, run),
                                    advice_on_value_size(run.tally, report.value_size)};
  std::erase(warnings, "");
  if (!report.cut_short.empty())
    warnings.insert(warnings.begin(), "the run was cut short: " + report.cut_short);
  add_other_runs(report, warnings);
  if (const Tally& failing = report.diagnosed().tally;
      !failing.details_by_code.empty() || !failing.errors_by_fault.empty())
    warnings.push_back("operations failed: " + failing.causes_text());
  if (run.tally.absent > 0)
    warnings.push_back(std::to_string(run.tally.absent) + " gets found no key, and read no value");
  const std::uint64_t one_in =
      std::max(report.check ? report.check->one_in : 1, report.verify ? report.verify->one_in : 1);
  if (one_in > 1) warnings.push_back("the checks cover only one key in " + std::to_string(one_in));
  add_too_few_answers(report, warnings);
  add_missing_load(report, warnings);
  add_disturbances(report, warnings);
  return warnings;
}

}  // namespace cairn::tools::bench
