#include "kv/native_protocol/door_metrics.h"

#include "kv/node/hosting/runtime/samples.h"

namespace cairn::kv::door {
namespace {

constexpr std::array<const char*, 8> kVerbs{"write",         "get",     "scan",   "open_session",
                                            "remove_prefix", "request", "cancel", "ping"};

}  // namespace

void DoorMetrics::add_to(std::vector<Sample>& samples, std::size_t connections,
                         std::size_t in_flight, std::size_t bytes) const {
  Samples out(samples);
  const auto gauge = [&out](const char* name, const char* help, std::size_t value) {
    out.gauge(name, help, static_cast<double>(value));
  };
  gauge("cairn_client_connections", "Connections to the native port.", connections);
  gauge("cairn_client_requests_in_flight", "Requests in flight on the native port.", in_flight);
  gauge("cairn_client_bytes", "Requests in flight and answers not yet read, in bytes.", bytes);
  out.counter("cairn_client_connections_total", "Connections that the native port accepted.",
              connections_total);
  out.counter("cairn_client_idle_closed_total", "Connections closed because nothing was asked.",
              closed_idle);
  for (std::size_t i = 0; i < requests.size(); ++i) {
    out.counter("cairn_client_requests_total", "Requests received on the native port.", requests[i],
                label("verb", kVerbs[i]));
  }
  for (const auto& [bound, count] : refused) {
    out.counter("cairn_client_refused_total",
                "Requests and connections refused at a limit of the native port.", count,
                label("bound", bound));
  }
  for (const auto& [reason, count] : frames_rejected) {
    out.counter("cairn_client_frames_rejected_total",
                "Connections to the native port that were closed because of bad input.", count,
                label("reason", reason));
  }
}

}  // namespace cairn::kv::door
