// The node that is asked: its health, metrics and status, draining, log level and compaction.
#include <chrono>
#include <cstdint>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "http/handlers/handlers.h"
#include "http/handlers/serve.h"
#include "http/routing/openapi.h"
#include "http/routing/params.h"
#include "http/text/prometheus.h"
#include "kv/command/requests/admin_requests.h"
#include "kv/command/requests/health.h"
#include "kv/command/requests/node_requests.h"

namespace cairn::kv {

// These reports are no replies to a request, so they have only JSON.

template <>
struct FieldList<SlowRequest> : FieldListOf<SlowRequest> {
  static constexpr std::string_view kName = "SlowRequest";
  static void list(auto& f, auto& x) {
    const auto ended = std::chrono::floor<std::chrono::milliseconds>(x.ended.time_since_epoch());
    f.json("ended", static_cast<std::uint64_t>(ended.count()), style::kUnixTime);
    f.json("kind", x.kind);
    f.json("partition", x.partition);
    f.json("outcome", x.outcome);
    f.json("ms", x.timing.total);
    f.json("phases", x.timing.phases);
    f.json("trace_id", x.trace_id, style::kIfSet);
  }
};

template <>
struct FieldList<health::Finding> : FieldListOf<health::Finding> {
  static constexpr std::string_view kName = "Finding";
  static void list(auto& f, auto& x) {
    f.json("severity", health::kSeverityNames.at(static_cast<std::size_t>(x.severity)));
    f.json("topic", health::kTopicNames.at(static_cast<std::size_t>(x.topic)));
    f.json("text", x.text);
    f.json("advice", x.advice, style::kIfSet);
    f.json("command", x.command, style::kIfSet);
  }
};

template <>
struct FieldList<health::Partition> : FieldListOf<health::Partition> {
  static constexpr std::string_view kName = "PartitionHealth";
  static void list(auto& f, auto& x) {
    f.json("id", x.id);
    f.json("state", health::kStateNames.at(static_cast<std::size_t>(x.state)));
    f.json("failures_tolerated", x.failures_tolerated);
  }
};

template <>
struct FieldList<health::Report> : FieldListOf<health::Report> {
  static constexpr std::string_view kName = "ClusterHealth";
  static void list(auto& f, auto& x) {
    f.json("healthy", x.healthy());
    f.json("failures_tolerated", x.failures_tolerated);
    f.json("zone_failures_tolerated", x.zone_failures_tolerated);
    f.json("findings", x.findings);
    f.json("partitions", x.partitions);
  }
};

}  // namespace cairn::kv

namespace cairn::http {
namespace {

constexpr std::uint64_t kDrainSecondsMax = 86'400;

struct SlowRequestsShape : kv::FieldListOf<std::vector<kv::SlowRequest>> {
  static constexpr std::string_view kName = "SlowRequests";
  static void list(auto& f, auto& x) { f.json("requests", x); }
};

struct DrainShape : kv::FieldListOf<std::uint64_t> {
  static constexpr std::string_view kName = "Drain";
  static void list(auto& f, auto& x) { f.json("seconds", x); }
};

struct LogLevelShape : kv::FieldListOf<std::string> {
  static constexpr std::string_view kName = "LogLevel";
  static void list(auto& f, auto& x) { f.json("level", x, style::kRequired); }
};

struct HealthShape : kv::FieldListOf<std::string_view> {
  static constexpr std::string_view kName = "Health";
  static void list(auto& f, auto& x) { f.json("status", x); }
};

struct NotReadyShape : kv::FieldListOf<std::vector<std::string>> {
  static constexpr std::string_view kName = "NotReady";
  static void list(auto& f, auto& x) {
    f.json("status", std::string_view("unavailable"));
    f.json("reasons", x);
  }
};

/// An I/O thread must not vouch for a node whose loop hangs.
void get_health(HandlerContext& context, Call&& /*call*/, Responder&& respond) {
  context.backend.run_on_loop([] {});
  answer_json(json_as<HealthShape>("ok"), respond);
}

void get_readiness(HandlerContext& context, Call&& call, Responder&& respond) {
  const bool is_starting = context.options.is_starting && context.options.is_starting();
  if (!is_starting && context.is_ready())
    return get_health(context, std::move(call), std::move(respond));
  std::vector<std::string> reasons;
  if (context.backend.permits(kv::Permission::kInspect)) {
    reasons = context.backend.not_ready_reasons();
    if (is_starting && reasons.empty()) reasons.emplace_back("the node is still starting");
  }
  Response r;
  r.body = json_as<NotReadyShape>(reasons);
  r.status = 503;
  r.retry_after = 1;
  respond(std::move(r));
}

void get_leadership(HandlerContext& context, Call&& call, Responder&& respond) {
  if (context.backend.leads_a_partition())
    return get_readiness(context, std::move(call), std::move(respond));
  Response r;
  r.body = json_as<NotReadyShape>(std::vector<std::string>{"this node leads no partition"});
  r.status = 503;
  r.retry_after = 1;
  respond(std::move(r));
}

void get_metrics(HandlerContext& context, Call&& /*call*/, Responder&& respond) {
  std::vector<kv::Sample> samples = context.backend.metrics();
  const auto append = [&samples](std::vector<kv::Sample> more) {
    samples.insert(samples.end(), std::make_move_iterator(more.begin()),
                   std::make_move_iterator(more.end()));
  };
  if (context.own_metrics) append(context.own_metrics());
  if (context.options.more_metrics) append(context.options.more_metrics());
  Response r;
  r.body = render_prometheus(samples);
  r.type = ContentType::kMetrics;
  respond(std::move(r));
}

void get_openapi(HandlerContext& /*context*/, Call&& /*call*/, Responder&& respond) {
  answer_json(openapi_document(), respond);
}

void get_slow_requests(HandlerContext& context, Call&& /*call*/, Responder&& respond) {
  answer_json(json_as<SlowRequestsShape>(context.backend.slow_requests()), respond);
}

void get_status(HandlerContext& context, Call&& /*call*/, Responder&& respond) {
  answer_json(json_of(context.backend.status()), respond);
}

void get_cluster_health(HandlerContext& context, Call&& call, Responder&& respond) {
  serve(context.backend, call, kv::ClusterRequest(), std::move(respond),
        [status = context.backend.status()](const kv::ClusterView& cluster) {
          return json_of(kv::health::assess(cluster, {&status, 1}));
        });
}

/// Connections close once a load balancer has had the time to see that /readyz says 503.
void begin_drain(HandlerContext& context, Call&& call, Responder&& respond) {
  std::uint64_t seconds = 0;
  if (!read_body_as<DrainShape>(call, seconds, respond)) return;
  if (seconds > kDrainSecondsMax)
    return answer_bad_request(call, "seconds: at most 86400, a day", respond);
  context.backend.drain(true);
  context.close_connections(std::chrono::seconds(seconds));
  get_status(context, std::move(call), std::move(respond));
}

void end_drain(HandlerContext& context, Call&& call, Responder&& respond) {
  context.backend.drain(false);
  context.close_connections(std::nullopt);
  get_status(context, std::move(call), std::move(respond));
}

void get_log_level(HandlerContext& context, Call&& /*call*/, Responder&& respond) {
  answer_json(json_as<LogLevelShape>(kv::name_of(context.backend.log_level())), respond);
}

void put_log_level(HandlerContext& context, Call&& call, Responder&& respond) {
  std::string wanted;
  if (!read_body_as<LogLevelShape>(call, wanted, respond)) return;
  const auto level = kv::log_level_named(wanted);
  if (!level)
    return answer_bad_request(call, "the level must be debug, info, warning or error", respond);
  context.backend.set_log_level(*level);
  get_log_level(context, std::move(call), std::move(respond));
}

/// Answers when the compaction has ended. It goes on if the client hangs up.
void compact(HandlerContext& context, Call&& call, Responder&& respond) {
  kv::CompactRequest request{.explain = call.explain};
  if (!read_body(call, request, respond)) return;
  ask(context.backend, request, [respond](const kv::Result<kv::CompactResult>& result) {
    if (!result) return answer_error(result.error(), false, false, respond);
    respond(reply_response(*result, json_of(*result)));
  });
}

/// A load balancer asks this to find the leader.
Route leader_route() {
  return {.method = Method::kGet,
          .path = "/leaderz",
          .id = "leads",
          .summary = "Tell whether the node serves and leads a partition",
          .guard = Guard::kNobody,
          .access = Access::kNothing,
          .handler = get_leadership,
          .parameters = {parameter::kAnyTag},
          .answers = {{"It does.", schema_as<HealthShape>},
                      {"It does not.", schema_as<NotReadyShape>, 503}}};
}

void add_probe_routes(std::vector<Route>& routes) {
  using namespace parameter;
  const SchemaOf any_object = [](Schemas&) { return std::string(R"({"type":"object"})"); };
  routes.insert(
      routes.end(),
      {{.method = Method::kGet,
        .path = "/health",
        .id = "health",
        .summary = "Tell that the process answers",
        .guard = Guard::kNobody,
        .access = Access::kNothing,
        .handler = get_health,
        .parameters = {kAnyTag},
        .answers = {{"It answers.", schema_as<HealthShape>}}},
       {.method = Method::kGet,
        .path = "/livez",
        .id = "live",
        .summary = "Tell that the process answers",
        .guard = Guard::kNobody,
        .access = Access::kNothing,
        .handler = get_health,
        .parameters = {kAnyTag},
        .answers = {{"It answers.", schema_as<HealthShape>}}},
       {.method = Method::kGet,
        .path = "/readyz",
        .id = "ready",
        .summary = "Tell whether the node serves",
        .guard = Guard::kNobody,
        .access = Access::kNothing,
        .handler = get_readiness,
        .parameters = {kAnyTag},
        .answers = {{"It serves.", schema_as<HealthShape>},
                    {"It does not.", schema_as<NotReadyShape>, 503}}},
       leader_route(),
       {.method = Method::kGet,
        .path = "/metrics",
        .id = "metrics",
        .summary = "Read the node's metrics",
        .guard = Guard::kInspect,
        .access = Access::kNothing,
        .handler = get_metrics,
        .parameters = {kAnyTag},
        .answers = {{"The text format of Prometheus.", nullptr, 200, ContentType::kMetrics}}},
       {.method = Method::kGet,
        .path = "/v1/debug/slow",
        .id = "slowRequests",
        .summary = "List the node's latest slow requests",
        .guard = Guard::kAdminister,
        .access = Access::kNothing,
        .handler = get_slow_requests,
        .parameters = {kAnyTag},
        .answers = {{"Oldest first.", schema_as<SlowRequestsShape>}}},
       {.method = Method::kGet,
        .path = "/v1/openapi.json",
        .id = "openapi",
        .summary = "Read this document",
        .guard = Guard::kNobody,
        .access = Access::kNothing,
        .handler = get_openapi,
        .parameters = {kAnyTag},
        .answers = {{"OpenAPI 3.1.", any_object}}}});
}

}  // namespace

std::vector<Route> node_routes() {
  const RouteAnswer status{"The node's status.", schema_of<kv::NodeStatus>};
  const RouteAnswer level{"The level.", schema_as<LogLevelShape>};
  std::vector<Route> routes{
      {.method = Method::kGet,
       .path = "/v1/node",
       .id = "status",
       .summary = "Show the node's health, disk and work",
       .guard = Guard::kInspect,
       .access = Access::kNothing,
       .handler = get_status,
       .answers = {status}},
      {.method = Method::kGet,
       .path = "/v1/cluster/health",
       .id = "clusterHealth",
       .summary = "Judge the cluster's health, as this node sees it",
       .guard = Guard::kInspect,
       .access = Access::kNothing,
       .handler = get_cluster_health,
       .answers = {{"What needs doing, if anything.", schema_of<kv::health::Report>}}},
      {.method = Method::kPost,
       .path = "/v1/node/drain",
       .id = "drain",
       .summary = "Hand over all leadership; close connections after `seconds`",
       .guard = Guard::kAdminister,
       .access = Access::kNothing,
       .handler = begin_drain,
       .body = body_as<DrainShape>(RouteBody::Kind::kOptionalJson),
       .answers = {status}},
      {.method = Method::kDelete,
       .path = "/v1/node/drain",
       .id = "undrain",
       .summary = "End the draining",
       .guard = Guard::kAdminister,
       .access = Access::kNothing,
       .handler = end_drain,
       .answers = {status}},
      {.method = Method::kGet,
       .path = "/v1/node/log-level",
       .id = "getLogLevel",
       .summary = "Read the log level",
       .guard = Guard::kAdminister,
       .access = Access::kNothing,
       .handler = get_log_level,
       .answers = {level}},
      {.method = Method::kPut,
       .path = "/v1/node/log-level",
       .id = "setLogLevel",
       .summary = "Set the log level to debug, info, warning or error",
       .guard = Guard::kAdminister,
       .access = Access::kNothing,
       .handler = put_log_level,
       .body = body_as<LogLevelShape>(),
       .answers = {level}},
      {.method = Method::kPost,
       .path = "/v1/node/compact",
       .id = "compact",
       .summary = "Compact the node's database",
       .guard = Guard::kStore,
       .access = Access::kNothing,
       .handler = compact,
       .body = body_of<kv::CompactRequest>(RouteBody::Kind::kOptionalJson),
       .answers = {{"The size before and after.", schema_of<kv::CompactResult>}}},
  };
  add_probe_routes(routes);
  return routes;
}

}  // namespace cairn::http
