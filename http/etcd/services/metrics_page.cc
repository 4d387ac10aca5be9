// /metrics on the etcd port: the series that the alerts and the dashboard of etcd's mixin use,
// under etcd's names. A series that Cairn does not measure is left out (docs/reference/etcd.md).
#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "http/etcd/services/services.h"
#include "http/text/prometheus.h"

namespace cairn::http::etcd {
namespace {

using SampleType = kv::Sample::Type;

/// Cairn's families of samples, and etcd's names for them.
constexpr std::pair<std::string_view, std::string_view> kRenamedFamilies[] = {
    {"cairn_leaders_seen_total", "etcd_server_leader_changes_seen_total"},
    {"cairn_proposals_failed_total", "etcd_server_proposals_failed_total"},
    {"cairn_wal_sync_duration_seconds", "etcd_disk_wal_fsync_duration_seconds"},
    {"cairn_peer_ping_duration_seconds", "etcd_network_peer_round_trip_time_seconds"},
    {"cairn_peer_bytes_sent_total", "etcd_network_peer_sent_bytes_total"},
    {"cairn_peer_bytes_received_total", "etcd_network_peer_received_bytes_total"},
    {"cairn_peer_messages_dropped_total", "etcd_network_peer_sent_failures_total"},
};

/// etcd writes a member's id in hexadecimal.
std::string member_label_of(const std::string& node) {
  std::uint64_t id = 0;
  std::from_chars(node.data(), node.data() + node.size(), id);
  std::array<char, 16> digits{};
  return {digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), id, 16).ptr};
}

/// Returns nothing for a sample that etcd has no name for.
std::optional<kv::Sample> with_etcd_name(kv::Sample sample) {
  if (sample.name.starts_with("process_")) return sample;
  const std::string family = sample.family.empty() ? sample.name : sample.family;
  const auto* const renamed = std::ranges::find(
      kRenamedFamilies, family, &std::pair<std::string_view, std::string_view>::first);
  if (renamed == std::end(kRenamedFamilies)) return std::nullopt;
  sample.name.replace(0, family.size(), renamed->second);
  if (!sample.family.empty()) sample.family = renamed->second;
  sample.labels.clear();
  for (kv::MetricLabel& label : std::exchange(sample.label_list, {})) {
    if (label.name == "peer") label = {"To", member_label_of(label.value)};
    if (label.name != "partition") sample.label_list.push_back(std::move(label));
  }
  return sample;
}

std::vector<kv::MetricLabel> grpc_labels_of(const wire::MethodInfo& method) {
  const std::size_t slash = method.grpc_path.rfind('/');
  const char* const type = method.streaming == wire::Streaming::kNone        ? "unary"
                           : method.streaming == wire::Streaming::kResponses ? "server_stream"
                                                                             : "bidi_stream";
  return {{"grpc_method", std::string(method.grpc_path.substr(slash + 1))},
          {"grpc_service", std::string(method.grpc_path.substr(1, slash - 1))},
          {"grpc_type", type}};
}

kv::Sample sample_of(const char* name, SampleType type, std::uint64_t value, const char* help,
                     std::vector<kv::MetricLabel> labels = {}) {
  return {name, "", static_cast<double>(value), type, help, "", std::move(labels)};
}

/// Every counter is shown from 0, because a rate would otherwise miss its first calls.
void add_call_samples(const Metrics& metrics, std::vector<kv::Sample>& out) {
  for (const wire::MethodInfo& method : wire::all_methods()) {
    const Metrics::Series& series = metrics.of(method);
    std::vector<kv::MetricLabel> labels = grpc_labels_of(method);
    out.push_back(sample_of("grpc_server_started_total", SampleType::kCounter,
                            series.started.value(), "Calls that have begun.", labels));
    series.durations.append_to(out, "grpc_server_handling_seconds", labels);
    labels.insert(labels.begin(), {"grpc_code", ""});
    for (std::size_t code = 0; code < Metrics::kCodes; ++code) {
      labels.front().value = wire::name_of(static_cast<wire::Code>(code));
      out.push_back(sample_of("grpc_server_handled_total", SampleType::kCounter,
                              series.by_code[code].value(), "Calls that have ended.", labels));
    }
  }
  out.push_back(sample_of("etcd_network_client_grpc_received_bytes_total", SampleType::kCounter,
                          metrics.received_bytes.value(), "Bytes of the clients' requests."));
  out.push_back(sample_of("etcd_network_client_grpc_sent_bytes_total", SampleType::kCounter,
                          metrics.sent_bytes.value(), "Bytes of the responses to clients."));
}

}  // namespace

void serve_metrics(Call& call) {
  if (const auto allowed = call.store().permits(kv::Permission::kInspect); !allowed) {
    wire::Status status = call.status_of(allowed.error());
    // A scraper without a token gets 401, as on the HTTP port.
    if (allowed.error().code == kv::Errc::kUnauthenticated)
      status.code = wire::Code::kUnauthenticated;
    return call.finish(std::move(status));
  }
  const Backend& store = call.context().backend();
  std::vector<kv::Sample> samples{
      sample_of("etcd_server_has_leader", SampleType::kGauge, store.summary().leader != 0 ? 1 : 0,
                "1 while this node knows a leader."),
      sample_of("etcd_mvcc_db_total_size_in_bytes", SampleType::kGauge,
                database_size_of(store.status().disk), "Size of the database and of its log.")};
  for (kv::Sample& own : store.metrics())
    if (auto renamed = with_etcd_name(std::move(own))) samples.push_back(std::move(*renamed));
  Metrics calls;
  for (const Metrics& of_thread : call.context().shared->metrics) calls += of_thread;
  add_call_samples(calls, samples);
  call.send_page(render_prometheus(samples), ContentType::kMetrics);
  call.finish();
}

}  // namespace cairn::http::etcd
