#include "kv/node/metrics_report.h"

#include <algorithm>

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
    const auto missing = std::count_if(led.replicas.begin(), led.replicas.end(),
                                       [](const ReplicaStatus& one) { return !one.up; });
    out.gauge("cairn_failures_tolerated",
              "further nodes that may fail before the partition stops taking writes; -1: it has",
              static_cast<double>(led.failures_tolerated), label("partition", led.partition));
    out.gauge("cairn_replicas_missing", "replicas of the partition whose nodes are not connected",
              static_cast<double>(missing), label("partition", led.partition));
  }
  parts.duties.add_metrics(out);
  return samples;
}

}  // namespace cairn::kv
