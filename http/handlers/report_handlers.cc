// What the store keeps: /v1/history and /v1/usage.
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "http/handlers/handlers.h"
#include "http/handlers/serve.h"
#include "http/routing/params.h"
#include "kv/command/requests/data_requests.h"

namespace cairn::http {
namespace {

/// A setting that the body leaves out stays as it is.
struct HistoryChange {
  std::optional<std::chrono::milliseconds> window;
  std::optional<std::uint64_t> bytes_max;
  std::optional<kv::Revision> compact;
  std::optional<bool> serves_etcd;
};

struct HistoryChangeShape : kv::FieldListOf<HistoryChange> {
  static constexpr std::string_view kName = "History";
  static constexpr std::string_view kHint = "known are window, bytes_max, compact and serves_etcd";
  static void check(JsonReader& json, const Value& x) {
    if (x.compact == kv::Revision{0}) json.complain("\"compact\" must be a revision above 0");
    if (!x.window && !x.bytes_max && !x.compact && !x.serves_etcd)
      json.complain("the field \"window\" is missing");
  }
  static void list(auto& f, auto& x) {
    f.json("window", x.window);
    f.json("bytes_max", x.bytes_max, style::kSize);
    f.json("compact", x.compact);
    f.json("serves_etcd", x.serves_etcd);
  }
};

void change_history(HandlerContext& context, Call&& call, Responder&& respond) {
  HistoryChange change;
  if (!read_body_as<HistoryChangeShape>(call, change, respond)) return;
  ask(context.backend, kv::HistoryRequest{},
      [&backend = context.backend, call = std::move(call), respond,
       change](const kv::Result<kv::HistoryState>& now) {
        if (!now) return answer_error(now.error(), true, false, respond);
        const kv::HistorySettings wanted{change.window.value_or(now->settings.window),
                                         change.bytes_max.value_or(now->settings.bytes_max)};
        kv::HistoryRequest request{.compact = change.compact.value_or(0),
                                   .serves_etcd = change.serves_etcd};
        if (change.window || change.bytes_max) request.change = wanted;
        serve(backend, call, request, respond, json_of<kv::HistoryState>);
      });
}

void get_usage(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  kv::UsageRequest request;
  request.prefix = params.text("prefix").value_or("");
  request.limit = params.number("limit", request.limit);
  serve(context.backend, call, std::move(request), std::move(respond), json_of<kv::Usage>);
}

}  // namespace

std::vector<Route> report_routes() {
  using namespace parameter;
  constexpr Parameter kChildren{.name = "limit",
                                .type = Type::kNumber,
                                .help = "The most children that are listed.",
                                .max = 10'000};
  return {
      {.method = Method::kGet,
       .path = "/v1/history",
       .id = "getHistory",
       .summary = "Read how much of the past is kept",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = serve_as_described<kv::HistoryRequest>,
       .parameters = {kAnyTag},
       .answers = {{"The settings and what is kept.", schema_of<kv::HistoryState>}}},
      {.method = Method::kPut,
       .path = "/v1/history",
       .id = "setHistory",
       .summary = "Change how much of the past is kept",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = change_history,
       .body = body_as<HistoryChangeShape>(),
       .answers = {{"The new settings.", schema_of<kv::HistoryState>}},
       .errors = {Code::kCompacted, Code::kFutureRevision, Code::kCrossPartition}},
      {.method = Method::kGet,
       .path = "/v1/usage",
       .id = "usage",
       .summary = "Count the keys and bytes below a prefix",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = get_usage,
       .parameters = {kPrefix, kChildren, kAnyTag},
       .answers = {{"The counts.", schema_of<kv::Usage>}}},
  };
}

}  // namespace cairn::http
