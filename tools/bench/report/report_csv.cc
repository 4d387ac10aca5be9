// One line for a spreadsheet. Scripts count the columns, so new ones go at the end.
#include <algorithm>

#include "tools/bench/report/report.h"
#include "tools/bench/text/text.h"
#include "tools/lib/text/text_table.h"

namespace cairn::tools::bench {
namespace {

/// No cell needs quotes, so that `cut` and `awk` can split the line.
std::string text_cell(const std::string& text) {
  std::string cell = printable(text);
  std::ranges::replace(cell, ',', ';');
  std::ranges::replace(cell, '"', '\'');
  return cell;
}

std::string latency_cells(const Histogram& histogram) {
  std::string out;
  for (const double figure : figures_of(histogram)) out += "," + fixed(figure / 1000, 1);
  return out;
}

/// Returns the peaks of whichever server had the highest.
std::string server_cells(const RunReport& run) {
  ServerSample highest;
  for (const ServerSeries& server : run.servers) highest.absorb(server.peak());
  std::string out;
  for (const auto& bytes : highest.bytes) out += bytes ? "," + fixed(*bytes, 0) : ",";
  return out;
}

}  // namespace

std::string csv_header() {
  std::string out = "workload,clients,seconds,ops,errors,ops_per_second";
  for (const char* what : {",latency_us_", ",service_us_"})
    for (const std::string& name : figure_names()) out += what + name;
  out += ",offered_per_second,not_sent,absent,conflicts,longest_write_gap_ms,client_cpu_percent";
  for (const Resource& resource : kResources) out += std::string(",server_max_") + resource.field;
  return out +
         ",date,target,cut_short,failure,warnings,bottleneck,connections,in_flight,capacity\n";
}

std::string report_csv(const Report& report) {
  const RunReport& run = report.shown();
  const Tally& tally = run.tally;
  std::string out = report.workload + "," + std::to_string(report.clients) + "," +
                    fixed(tally.seconds(), 3) + "," + std::to_string(tally.operations) + "," +
                    std::to_string(tally.errors) + "," + fixed(tally.per_second(), 1) +
                    latency_cells(tally.latency) + latency_cells(tally.service);
  out += run.offered > 0 ? "," + fixed(run.offered, 1) : ",";
  for (const std::uint64_t count : {tally.not_sent, tally.absent, tally.conflicts})
    out += "," + std::to_string(count);
  out += report.writes ? "," + std::to_string(tally.longest_write_gap().length.count()) : ",";
  out += "," + fixed(100 * run.client_share, 1) + server_cells(run);
  std::string warnings;
  for (const std::string& warning : warnings_of(report))
    warnings += (warnings.empty() ? "" : " | ") + warning;
  for (const std::string& text : {report.date, report.whole_target(),
                                  std::string(report.cut_short.empty() ? "false" : "true"),
                                  report.failure, warnings, report.bottleneck()})
    out += "," + text_cell(text);
  out += "," + std::to_string(tally.applied.connections) + "," + fixed(tally.in_flight(), 1) + ",";
  return out + (report.found_capacity() ? fixed(run.offered, 0) : "") + "\n";
}

}  // namespace cairn::tools::bench
