#include "tools/bench/report/report.h"

#include <algorithm>

#include "kv/command/util/count_text.h"
#include "tools/bench/text/text.h"

namespace cairn::tools::bench {

bool RampStep::met() const {
  return reached && std::all_of(clauses.begin(), clauses.end(),
                                [](const ClauseVerdict& verdict) { return verdict.met; });
}

std::string RampStep::outcome() const {
  const Tally& tally = run.tally;
  if (met()) return "p99 " + format_latency(static_cast<double>(tally.latency.quantile(0.99)));
  std::string failed = reached
                           ? ""
                           : "that rate (" + fixed(tally.per_second(), 0) +
                                 (tally.backlog.grows() ? " done, and the queue grew)" : " done)");
  for (const ClauseVerdict& clause : clauses)
    if (!clause.met)
      failed += (failed.empty() ? "" : ", ") + clause.text + " (" + clause.found + ")";
  if (tally.errors > 0) failed += "; " + tally.errors_text();
  return "not met: " + failed;
}

std::string applied_text(const Tally& tally) {
  const AppliedLoad& load = tally.applied;
  return kv::count_text(load.clients, "client") +
         (load.connections > 0 ? " on " + kv::count_text(load.connections, "connection") : "") +
         ", " + kv::count_text(load.threads, "thread") + ", " + fixed(tally.in_flight(), 1) +
         " operations in flight on the mean";
}

const RunReport& Report::shown() const {
  if (!ramp.empty()) return ramp[knee.value_or(failed.value_or(0))].run;
  return runs[median];
}

const std::vector<Quantile>& told_quantiles() {
  static const std::vector<Quantile> kQuantiles{
      {"p50", 0.5}, {"p90", 0.9}, {"p99", 0.99}, {"p999", 0.999}};
  return kQuantiles;
}

std::vector<double> figures_of(const Histogram& histogram) {
  std::vector<double> figures;
  for (const Quantile& q : told_quantiles())
    figures.push_back(static_cast<double>(histogram.quantile(q.share)));
  figures.insert(figures.end(), {static_cast<double>(histogram.max()), histogram.mean()});
  return figures;
}

std::vector<std::string> figure_names() {
  std::vector<std::string> names;
  for (const Quantile& q : told_quantiles()) names.emplace_back(q.name);
  names.insert(names.end(), {"max", "mean"});
  return names;
}

}  // namespace cairn::tools::bench
