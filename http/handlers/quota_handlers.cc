// Quotas of keys and bytes by prefix: /v1/quotas.
#include <string>
#include <utility>
#include <vector>

#include "http/handlers/handlers.h"
#include "http/handlers/serve.h"
#include "http/routing/params.h"
#include "kv/command/requests/data_requests.h"

namespace cairn::http {
namespace {

using QuotaAction = kv::QuotaRequest::Action;

template <QuotaAction Action>
void serve_quotas(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  kv::QuotaRequest request{.action = Action,
                           .prefix = std::string(params.text("prefix").value_or(""))};
  if (Action != QuotaAction::kList && request.prefix.empty() && !params.allows_all_keys())
    return answer_bad_request(call, "prefix is empty: add all=true if you mean all keys", respond);
  if (Action == QuotaAction::kSet && !read_body(call, request, respond)) return;
  serve(context.backend, call, std::move(request), std::move(respond), json_of<kv::Quotas>);
}

}  // namespace

std::vector<Route> quota_routes() {
  using namespace parameter;
  constexpr Parameter kBounded{.name = "prefix",
                               .type = Type::kText,
                               .help = "An empty one needs `all`.",
                               .missing = "the parameter \"prefix\" is missing"};
  return {
      {.method = Method::kGet,
       .path = "/v1/quotas",
       .id = "listQuotas",
       .summary = "List quotas and what is in use",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = serve_quotas<QuotaAction::kList>,
       .parameters = {kPrefix, kAnyTag},
       .answers = {{"The quotas.", schema_of<kv::Quotas>}}},
      {.method = Method::kPut,
       .path = "/v1/quotas",
       .id = "setQuota",
       .summary = "Limit the keys and bytes of a prefix",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = serve_quotas<QuotaAction::kSet>,
       .parameters = {kBounded, kAll},
       .body = body_of<kv::QuotaRequest>(),
       .answers = {{"The quota is in force.", schema_of<kv::Quotas>}},
       .errors = {Code::kTxnConflict}},
      {.method = Method::kDelete,
       .path = "/v1/quotas",
       .id = "removeQuota",
       .summary = "Remove the quota of a prefix",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = serve_quotas<QuotaAction::kRemove>,
       .parameters = {kBounded, kAll},
       .answers = {{"The limits that it had, if any.", schema_of<kv::Quotas>}},
       .errors = {Code::kTxnConflict}},
  };
}

}  // namespace cairn::http
