// The routes under /v1/node: status, draining, log level and compaction of the node that is asked.
#include <chrono>
#include <utility>

#include "http/handlers.h"
#include "http/json_reader.h"
#include "http/params.h"
#include "http/render.h"

namespace cairn::http {
namespace {

constexpr std::uint64_t kDrainSecondsMax = 86'400;

void answer_status(const HandlerContext& context, const Responder& respond) {
  Response r;
  r.body = render_status(context.backend.status());
  respond(std::move(r));
}

/// POST begins to drain, DELETE ends it. Connections close once a load balancer has had the time to
/// see that /readyz says 503.
void drain(HandlerContext& context, const Call& call, const Responder& respond) {
  if (call.method == Method::kDelete) {
    context.backend.drain(false);
    context.close_connections(std::nullopt);
    return answer_status(context, respond);
  }
  std::uint64_t seconds = 0;
  JsonReader json(call.body.empty() ? std::string_view("{}") : std::string_view(call.body));
  json.object([&](std::string_view name) {
    if (name == "seconds")
      seconds = json.number();
    else
      json.unknown(name, "known is seconds");
  });
  auto complaint = json.finish();
  if (!complaint && seconds > kDrainSecondsMax) complaint = "seconds: at most 86400, a day";
  if (complaint) return answer_bad_request(call, std::move(*complaint), respond);
  context.backend.drain(true);
  context.close_connections(std::chrono::seconds(seconds));
  answer_status(context, respond);
}

void log_level(HandlerContext& context, const Call& call, const Responder& respond) {
  if (call.method == Method::kPut) {
    std::string wanted;
    JsonReader json(call.body);
    json.object([&](std::string_view name) {
      if (name == "level")
        wanted = json.string();
      else
        json.unknown(name, "known is level");
    });
    const auto level = kv::log_level_named(wanted);
    auto complaint = json.finish();
    if (!complaint && !level) complaint = "the level must be debug, info, warning or error";
    if (complaint) return answer_bad_request(call, std::move(*complaint), respond);
    context.backend.set_log_level(*level);
  }
  Response r;
  r.body = std::string("{\"level\":\"") + kv::name_of(context.backend.log_level()) + "\"}\n";
  respond(std::move(r));
}

/// Answers when the compaction has ended. It goes on if the client hangs up.
void compact(HandlerContext& context, const Call& call, const Responder& respond) {
  JsonReader json(call.body.empty() ? std::string_view("{}") : std::string_view(call.body));
  json.object([&](std::string_view name) { json.unknown(name, "a compaction takes none"); });
  if (auto complaint = json.finish())
    return answer_bad_request(call, std::move(*complaint), respond);
  context.backend.compact([respond](const kv::Result<kv::CompactResult>& result) {
    if (!result) return answer_error(result.error(), false, false, respond);
    Response r;
    r.body = render_compaction(*result);
    respond(std::move(r));
  });
}

}  // namespace

void handle_node(HandlerContext& context, Call&& call, Responder respond) {
  Params params(call.query, call.fields);
  if (auto complaint = params.complaint())
    return answer_bad_request(call, std::move(*complaint), respond);
  switch (call.endpoint) {
    case Endpoint::kDrain:
      return drain(context, call, respond);
    case Endpoint::kLogLevel:
      return log_level(context, call, respond);
    case Endpoint::kCompact:
      return compact(context, call, respond);
    default:
      return answer_status(context, respond);
  }
}

}  // namespace cairn::http
