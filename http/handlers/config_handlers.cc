// The cluster's settings: /v1/config.
#include <utility>
#include <vector>

#include "http/handlers/handlers.h"
#include "http/handlers/serve.h"
#include "http/routing/params.h"
#include "kv/command/requests/config_requests.h"

namespace cairn::http {
namespace {

using ConfigAction = kv::ConfigRequest::Action;

struct RollbackShape : kv::FieldListOf<kv::ConfigRequest> {
  static constexpr std::string_view kName = "ConfigRollback";
  static void list(auto& f, auto& x) { f.json("version", x.version, style::kRequired); }
};

template <ConfigAction Action, class Body = kv::FieldList<kv::ConfigRequest>>
void serve_config(HandlerContext& context, Call&& call, Responder&& respond) {
  kv::ConfigRequest request{.action = Action};
  if (call.is_write() && !read_body_as<Body>(call, request, respond)) return;
  serve(context.backend, call, std::move(request), std::move(respond), json_of<kv::ConfigState>);
}

}  // namespace

std::vector<Route> config_routes() {
  return {
      {.method = Method::kGet,
       .path = "/v1/config",
       .id = "getConfig",
       .summary = "Read the cluster's settings",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = serve_config<ConfigAction::kGet>,
       .parameters = {parameter::kAnyTag},
       .answers = {{"The present version, and this node's values.", schema_of<kv::ConfigState>}}},
      {.method = Method::kPost,
       .path = "/v1/config",
       .id = "changeConfig",
       .summary = "Set and unset settings for all nodes",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = serve_config<ConfigAction::kChange>,
       .body = body_of<kv::ConfigRequest>(),
       .answers = {{"The version that has the change.", schema_of<kv::ConfigState>}}},
      {.method = Method::kGet,
       .path = "/v1/config/history",
       .id = "getConfigHistory",
       .summary = "List the versions of the cluster's settings",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = serve_config<ConfigAction::kHistory>,
       .parameters = {parameter::kAnyTag},
       .answers = {{"The last 100 versions, newest first.", schema_of<kv::ConfigState>}}},
      {.method = Method::kPost,
       .path = "/v1/config/rollback",
       .id = "rollBackConfig",
       .summary = "Return to the settings of an earlier version",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = serve_config<ConfigAction::kRollback, RollbackShape>,
       .body = body_as<RollbackShape>(),
       .answers = {{"The version that has those values again.", schema_of<kv::ConfigState>}}},
  };
}

}  // namespace cairn::http
