#include "tools/bench/report/report.h"

#include <algorithm>

namespace cairn::tools::bench {

bool RampStep::met() const {
  return reached && std::all_of(clauses.begin(), clauses.end(),
                                [](const ClauseVerdict& verdict) { return verdict.met; });
}

const RunReport& Report::shown() const {
  if (!ramp.empty()) return ramp[knee.value_or(0)].run;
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
