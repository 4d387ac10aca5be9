#include <algorithm>

#include "kv/command/util/count_text.h"
#include "tools/bench/report/report.h"
#include "tools/bench/text/columns.h"
#include "tools/bench/text/text.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::bench {
namespace {

// Response and service times that differ by more show what a closed loop would have hidden.
constexpr double kHidden = 1.1;
constexpr std::size_t kMarksMax = 20;
constexpr std::size_t kBarMax = 40;

/// A rate below 10 has up to three decimals, so that 0.2 does not read as 0.
std::string rate_text(double rate) {
  if (rate >= 10) return fixed(rate, 0);
  std::string text = fixed(rate, rate < 1 ? 3 : 1);
  text.erase(text.find_last_not_of('0') + 1);
  if (text.ends_with('.')) text.pop_back();
  return text;
}

std::string latency_table(const Report& report, const Tally& tally) {
  std::vector<Row> rows{{""}};
  for (auto& name : figure_names()) rows[0].push_back(name == "p999" ? "p99.9" : std::move(name));
  rows[0].emplace_back("ops");
  const auto add = [&rows](const std::string& title, const Histogram& histogram) {
    Row& row = rows.emplace_back(Row{title});
    for (const double figure : figures_of(histogram))
      row.push_back(histogram.count() > 0 ? format_latency(figure) : "-");
    row.push_back(std::to_string(histogram.count()));
  };
  add(report.open_loop ? "response latency" : "latency", tally.latency);
  if (report.open_loop) add("service time", tally.service);
  std::size_t kinds = 0;
  for (const Histogram& h : tally.by_kind) kinds += h.count() > 0 ? 1 : 0;
  for (std::size_t i = 0; i < kKinds && kinds > 1; ++i) {
    if (tally.by_kind[i].count() > 0) add(kind_name(static_cast<Kind>(i)), tally.by_kind[i]);
  }
  if (tally.errors > 0) add("failed", tally.failing);
  return in_columns(rows);
}

std::string histogram_text(const Histogram& histogram) {
  if (histogram.count() == 0) return "";
  std::string out;
  std::uint64_t below = 0;
  std::vector<std::pair<std::string, std::uint64_t>> rows;
  // A row for each doubling, in microseconds.
  for (std::uint64_t bound = 1000; below < histogram.count(); bound *= 2) {
    const std::uint64_t up_to = histogram.count_to(bound);
    if (up_to > 0) {
      rows.emplace_back("<= " + format_latency(static_cast<double>(bound)), up_to - below);
    }
    below = up_to;
  }
  std::uint64_t most = 1;
  std::size_t width = 0;
  for (const auto& [title, count] : rows) {
    most = std::max(most, count);
    width = std::max(width, title.size());
  }
  for (const auto& [title, count] : rows) {
    const std::size_t bar = (count * kBarMax + most - 1) / most;
    out += "  " + std::string(width - title.size(), ' ') + title + "  " + std::string(bar, '#') +
           std::string(kBarMax - bar, ' ') + " " +
           fixed(100 * static_cast<double>(count) / static_cast<double>(histogram.count()), 2) +
           " %\n";
  }
  return out;
}

std::string runs_text(const Report& report) {
  if (report.runs.size() < 2) return "";
  std::vector<double> rates;
  std::vector<double> p99s;
  for (const RunReport& run : report.runs) {
    rates.push_back(run.tally.per_second());
    p99s.push_back(static_cast<double>(run.tally.latency.quantile(0.99)));
  }
  std::sort(rates.begin(), rates.end());
  std::sort(p99s.begin(), p99s.end());
  const std::size_t middle = (rates.size() - 1) / 2;
  return std::to_string(rates.size()) + " runs: " + rate_text(rates[middle]) + " a second (" +
         rate_text(rates.front()) + " to " + rate_text(rates.back()) + "), p99 " +
         format_latency(p99s[middle]) + " (" + format_latency(p99s.front()) + " to " +
         format_latency(p99s.back()) + "); shown is the run of median throughput\n";
}

std::string capacity_text(const Report& report) {
  const auto at = [&report](std::size_t step) {
    return rate_text(report.ramp[step].run.offered) + " a second";
  };
  std::string out = report.found_capacity() ? "capacity: " + at(*report.knee)
                    : report.knee ? "no capacity found: " + at(*report.knee) + " held, but " +
                                        (report.has_too_few_for_capacity() ? "for too few answers"
                                                                           : "is not confirmed")
                                  : "no capacity found: no rate has held";
  if (!report.failed) return out + "\n";
  return out + "\nlowest rate that failed: " + at(*report.failed) + ", " +
         report.ramp[*report.failed].outcome() + "\nlimited by: " + report.bottleneck() + "\n";
}

std::string ramp_text(const Report& report) {
  if (report.ramp.empty()) return "";
  std::vector<Row> rows{{"offered", "done", "p50", "p99", "max", "errors", ""}};
  for (const RampStep& step : report.ramp) {
    const Tally& tally = step.run.tally;
    std::string verdict = step.met()     ? (step.confirms ? "confirmed" : "met")
                          : step.reached ? ""
                                         : "rate not reached";
    for (const ClauseVerdict& clause : step.clauses) {
      if (!clause.met) verdict += (verdict.empty() ? "not " : ", not ") + clause.text;
    }
    rows.push_back({rate_text(step.run.offered), rate_text(tally.per_second()),
                    format_latency(static_cast<double>(tally.latency.quantile(0.5))),
                    format_latency(static_cast<double>(tally.latency.quantile(0.99))),
                    format_latency(static_cast<double>(tally.latency.max())),
                    std::to_string(tally.errors), verdict});
  }
  if (report.seeks_capacity) return capacity_text(report) + "\n" + in_columns(rows) + "\n";
  if (!report.knee) return in_columns(rows) + "no knee: the first step has failed\n";
  const std::string rate = rate_text(report.ramp[*report.knee].run.offered) + " a second";
  if (report.found_knee()) return in_columns(rows) + "knee: " + rate + "\n";
  return in_columns(rows) + "no knee found: every rate up to " + rate +
         " was met; let --ramp go higher\n";
}

// Flushes and compactions are many. They are listed by the other forms of the report.
std::string marks_text(const RunReport& run) {
  std::string out;
  std::size_t told = 0;
  for (const Mark& mark : run.marks) {
    if (mark.kind == "flush" || mark.kind == "compaction") continue;
    if (++told > kMarksMax) continue;
    out += "  " + fixed(std::chrono::duration<double>(mark.at - run.tally.first).count(), 1) +
           " s  " + printable(mark.text) + "\n";
  }
  if (told > kMarksMax) out += "  ... " + std::to_string(told - kMarksMax) + " more\n";
  return out;
}

/// Shows each resource at the start and after each quarter of the run.
std::string servers_text(const RunReport& run) {
  constexpr int kParts = 4;
  const Tally& tally = run.tally;
  if (tally.seconds() < 1) return "";
  const auto time_of = [&](int part) { return (tally.last - tally.first) * part / kParts; };
  // An open loop ends with its last answer, so its last interval may have no sample.
  const std::chrono::duration<double> interval(run.offered > 0 ? 1 / run.offered : 0);
  const auto sampled_until = tally.last - std::chrono::duration_cast<Clock::duration>(interval);
  const auto cell = [](const std::optional<double>& bytes) {
    return bytes ? format_size(*bytes) : "-";
  };
  std::vector<Row> rows{{"", "start"}};
  for (int part = 1; part <= kParts; ++part)
    rows[0].push_back(format_rough_duration(
        std::chrono::round<std::chrono::duration<int, std::deci>>(time_of(part))));
  rows[0].emplace_back("peak");
  for (const ServerSeries& server : run.servers) {
    const ServerSample peak = server.peak();
    for (std::size_t i = 0; i < kResources.size(); ++i) {
      if (!peak.bytes[i]) continue;
      Row& row = rows.emplace_back(Row{printable(server.node) + " " + kResources[i].title,
                                       cell(server.samples.front().bytes[i])});
      for (int part = 1; part <= kParts; ++part) {
        const auto sample = std::ranges::lower_bound(
            server.samples, std::min(tally.first + time_of(part), sampled_until), {},
            &ServerSample::at);
        row.push_back(sample == server.samples.end() ? "-" : cell(sample->bytes[i]));
      }
      row.push_back(cell(peak.bytes[i]));
    }
  }
  return rows.size() > 1 ? "\n" + in_columns(rows) + "\n" : "";
}

std::string settings_text(const Report& report) {
  std::string out = report.date + ", " + report.workload + " on " +
                    printable(report.whole_target()) + "\n" +
                    kv::count_text(report.clients, "client") + ", ";
  if (report.fill_keys > 0) out += kv::count_text(report.readers, "reader") + ", ";
  out += kv::count_text(report.keys, "key") + " (" + report.distribution + "), values of " +
         std::to_string(report.value_size) + " bytes, ";
  if (report.fill_keys == 0) out += fixed(report.reads_percent, 1) + " % ";
  return out + report.consistency + " reads, seed " + std::to_string(report.seed) + "\n";
}

std::string fill_text(const Report& report) {
  if (report.fill_keys == 0) return "";
  const auto bytes = static_cast<double>(report.filled_bytes());
  return "filled " + format_size(bytes) + " of " +
         format_size(static_cast<double>(report.fill_keys * report.fill_item_size)) + ", " +
         format_size(bytes / std::max(report.shown().tally.seconds(), 1e-9)) + " a second\n";
}

std::string watched(std::uint64_t one_in) {
  return one_in == 1 ? "" : " (one key in " + std::to_string(one_in) + ")";
}

std::string verdicts_text(const Report& report) {
  std::string out;
  if (const auto& check = report.check) {
    out += std::string(check->linearizable ? "linearizable" : "NOT linearizable") + ": " +
           kv::count_text(check->events, "operation") + " on " +
           kv::count_text(check->keys, "key") + " looked at" + watched(check->one_in) + "\n" +
           check->why;
  }
  if (const auto& found = report.serializable) {
    const Anomaly& anomaly = found->anomaly;
    out += std::string(found->good() ? "serializable" : "NOT serializable") +
           ": the balances add up to " + std::to_string(found->total) + " of " +
           std::to_string(found->expected_total) + "; " + std::to_string(found->list_transactions) +
           " list transactions show " +
           (anomaly.name.empty() ? "no anomaly" : anomaly.name + ": " + anomaly.why) + "\n";
  }
  if (const auto& verify = report.verify) {
    out += (verify->good() ? "verified: " : "NOT verified: ") + std::to_string(verify->keys) +
           (verify->jobs ? " waiting jobs" : " written keys") + watched(verify->one_in) + ", " +
           std::to_string(verify->lost) + " lost, " + std::to_string(verify->unreadable) +
           " unreadable";
    if (const auto& jobs = verify->jobs)
      out += "; " + std::to_string(jobs->finished) + " finished, " +
             std::to_string(jobs->repeated) + " repeated, " + std::to_string(jobs->shared) +
             " claimed twice at once";
    out += "\n";
  }
  for (const ClauseVerdict& verdict : report.slo) {
    out += std::string(verdict.met ? "met      " : "NOT met  ") + verdict.text + ": " +
           verdict.found + "\n";
  }
  return out;
}

std::string gap_text(const Report& report, const Tally& tally) {
  const auto gap = tally.longest_write_gap();
  if (!report.writes) return "";
  return "longest time without a write: " + std::to_string(gap.length.count()) + " ms, from " +
         fixed(static_cast<double>(gap.from.count()) / 1e3, 1) + " s on\n";
}

}  // namespace

std::string report_table(const Report& report) {
  const RunReport& run = report.shown();
  const Tally& tally = run.tally;
  std::string out = settings_text(report) + environment_line(report.environment) + "\n\n" +
                    ramp_text(report) + runs_text(report);
  out += fixed(tally.seconds(), 1) + " s: " + std::to_string(tally.operations) + " ops, " +
         rate_text(tally.per_second()) + " a second, " + kv::count_text(tally.errors, "error");
  if (tally.conflicts > 0) out += ", " + std::to_string(tally.conflicts) + " conflicts tried again";
  if (run.offered > 0) out += "; offered were " + rate_text(run.offered) + " a second";
  if (tally.not_sent > 0) out += ", of which " + std::to_string(tally.not_sent) + " never sent";
  out += "\n";
  for (const auto& [code, count] : tally.errors_by_code) {
    out += "  " + std::to_string(count) + " " + printable(code) + "\n";
  }
  if (tally.jobs_by_endpoint.size() > 1) {
    out += "jobs by endpoint:";
    for (const std::uint64_t jobs : tally.jobs_by_endpoint) out += " " + std::to_string(jobs);
    out += "\n";
  }
  out += "applied: " + applied_text(tally) + "\n";
  out += fill_text(report) + latency_table(report, tally) + histogram_text(tally.latency);
  if (report.open_loop && tally.service.count() > 0 &&
      static_cast<double>(tally.latency.quantile(0.99)) >
          kHidden * static_cast<double>(tally.service.quantile(0.99))) {
    out += "p99 is " + format_latency(static_cast<double>(tally.latency.quantile(0.99))) +
           " from when requests were due, " +
           format_latency(static_cast<double>(tally.service.quantile(0.99))) +
           " from when they were sent: coordinated omission would have hidden the difference\n";
  }
  out += servers_text(run) + gap_text(report, tally) + marks_text(run);
  out += "bottleneck: " + report.bottleneck() + "\n";
  out += verdicts_text(report);
  for (const std::string& warning : warnings_of(report))
    out += "warning: " + printable(warning) + "\n";
  return out;
}

}  // namespace cairn::tools::bench
