#include "kv/node/metrics_report.h"

#include <algorithm>
#include <string>

#include "cairn/kv/status.h"
#include "kv/node/runtime/samples.h"
#include "kv/node/status_report.h"

namespace cairn::kv {

/// Each group reports its own metrics. Those here repeat what the node's status says.
std::vector<Sample> report_metrics(const NodeParts& parts) {
  std::vector<Sample> samples;
  Samples out(samples);
  out.gauge("cairn_ready", "1 while /readyz says that this node is ready",
            report_not_ready(parts).empty());
  for (const auto& [group, r] : parts.replicas) {
    if (group == kMetadataGroup || !r->leads()) continue;
    if (group > parts.routes.partitions()) continue;  // It is outside the map.
    const LedPartition led = led_partition(parts, *r);
    out.gauge("cairn_failures_tolerated",
              "further nodes that may fail before the partition stops taking writes; -1: it has",
              static_cast<double>(led.failures_tolerated), label("partition", led.partition));
    out.gauge("cairn_replicas_missing", "replicas of the partition that could not take a write now",
              static_cast<double>(unable_members(parts, *r).size()),
              label("partition", led.partition));
  }
  const std::vector<NodeWarning> warnings = report_warnings(parts);
  for (const bool urgent : {false, true})
    out.gauge("cairn_warnings", "warnings that the node's status shows",
              static_cast<double>(std::ranges::count(warnings, urgent, &NodeWarning::urgent)),
              label("urgent", std::string(urgent ? "true" : "false")));
  parts.duties.add_metrics(out);
  return samples;
}

}  // namespace cairn::kv
