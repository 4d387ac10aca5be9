#include "http/etcd/services/metrics.h"

#include <string>
#include <utility>

namespace cairn::http::etcd {
namespace {

std::string method_label(std::size_t index) {
  if (index == wire::all_methods().size()) return "other";
  const std::string_view path = wire::all_methods()[index].grpc_path;
  return (path.starts_with("/grpc.health.") ? "Health" : "") +
         std::string(path.substr(path.rfind('/') + 1));
}

}  // namespace

void Metrics::operator+=(const Metrics& other) {
  add_each(series_, other.series_);
  refused.request += other.refused.request;
  refused.connection += other.refused.connection;
  refused.memory += other.refused.memory;
  refused.watcher += other.refused.watcher;
  timeouts += other.timeouts;
  received_bytes += other.received_bytes;
  sent_bytes += other.sent_bytes;
}

std::vector<kv::Sample> Metrics::samples(const SharedByDoors& doors,
                                         std::uint64_t withdrawals) const {
  using Type = kv::Sample::Type;
  std::vector<kv::Sample> out;
  const auto add = [&out](const char* name, Type type, std::uint64_t value, const char* help,
                          std::vector<kv::MetricLabel> labels = {}) {
    out.push_back({name, "", static_cast<double>(value), type, help, "", std::move(labels)});
  };
  for (std::size_t i = 0; i < series_.size(); ++i) {
    const kv::MetricLabel method{"method", method_label(i)};
    for (std::size_t code = 0; code < kCodes; ++code)
      if (const std::uint64_t calls = series_[i].by_code[code].value(); calls > 0)
        add("cairn_etcd_calls_total", Type::kCounter, calls,
            "Calls of the etcd API that have ended.",
            {method, {"code", wire::name_of(static_cast<wire::Code>(code))}});
    series_[i].durations.append_to(out, "cairn_etcd_call_duration_seconds", {method});
  }
  add("cairn_etcd_connections", Type::kGauge, doors.port->connections(),
      "Open connections of the etcd API.");
  add("cairn_etcd_buffered_bytes", Type::kGauge, doors.port->bytes(),
      "Requests being read and responses not yet sent.");
  add("cairn_etcd_watchers", Type::kGauge, doors.waits.requests(),
      "Open watches, and calls that wait for a lock or an election.");
  add("cairn_etcd_withdrawals", Type::kGauge, withdrawals,
      "Claims of failed Lock and Campaign calls that are yet to be withdrawn.");
  for (const auto& [reason, count] :
       {std::pair{"request", &refused.request}, std::pair{"connection", &refused.connection},
        std::pair{"memory", &refused.memory}, std::pair{"watcher", &refused.watcher}})
    add("cairn_etcd_refused_total", Type::kCounter, count->value(),
        "Turned away by the server itself.", {{"reason", reason}});
  add("cairn_etcd_timeouts_total", Type::kCounter, timeouts.value(),
      "Connections that met a deadline.");
  return out;
}

}  // namespace cairn::http::etcd
