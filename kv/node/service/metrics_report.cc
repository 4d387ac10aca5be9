#include "kv/node/service/metrics_report.h"

#include <algorithm>
#include <array>
#include <string>

#include "cairn/kv/status.h"
#include "kv/command/requests/health.h"
#include "kv/node/hosting/node_metrics.h"
#include "kv/node/hosting/runtime/samples.h"
#include "kv/node/service/cluster_report.h"
#include "kv/node/service/service_metrics.h"
#include "kv/node/service/status_report.h"

namespace cairn::kv {
namespace {

/// Adds the health gauges. A scrape asks no other node, so they count only what this node sees.
void add_health_metrics(const Services& parts, const NodeStatus& status, Samples& out) {
  const health::Report report = health::assess(report_cluster(parts), {&status, 1});
  std::array<double, health::kTopicNames.size()> problems{};
  for (const health::Finding& finding : report.findings)
    if (finding.severity != health::Severity::kNotice)
      ++problems.at(static_cast<std::size_t>(finding.topic));
  for (std::size_t i = 0; i < static_cast<std::size_t>(health::Topic::kWork); ++i)
    out.gauge("cairn_problems", "problems of the cluster's health that this node sees", problems[i],
              label("topic", std::string(health::kTopicNames[i])));
  for (const bool urgent : {false, true})
    out.gauge(
        "cairn_warnings", "warnings that the node's status shows",
        static_cast<double>(std::ranges::count(status.warnings, urgent, &NodeWarning::urgent)),
        label("urgent", std::string(urgent ? "true" : "false")));
}

}  // namespace

/// Each part of the node adds its own metrics. The gauges written here repeat the node's status.
std::vector<Sample> report_metrics(const Services& parts) {
  std::vector<Sample> samples;
  Samples out(samples);
  const NodeStatus status = report_status(parts, nullptr);
  out.gauge("cairn_ready", "1 while this node is ready", status.not_ready.empty());
  for (const auto& [group, r] : parts.replicas) {
    if (group == kMetadataGroup || !r->leads()) continue;
    if (group > parts.routes.partitions()) continue;  // The partition has left the map.
    const LedPartition led = led_partition(parts, *r);
    out.gauge("cairn_failures_tolerated",
              "further nodes that may fail before the partition stops taking writes; -1: it has",
              static_cast<double>(led.failures_tolerated), label("partition", led.partition));
    out.gauge("cairn_replicas_missing", "replicas of the partition that could not take a write now",
              static_cast<double>(unable_members(parts, *r).size()),
              label("partition", led.partition));
  }
  add_health_metrics(parts, status, out);
  add_node_metrics(parts, out);
  add_service_metrics(parts, out);
  return samples;
}

}  // namespace cairn::kv
