// /v1/leases and /v1/leases/{id}.
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "http/handlers/handlers.h"
#include "http/handlers/serve.h"
#include "http/routing/params.h"
#include "http/text/encodings.h"
#include "kv/command/requests/lease_requests.h"

namespace cairn::http {
namespace {

using LeaseAction = kv::LeaseRequest::Action;

struct LivingLease : kv::FieldListOf<kv::Lease> {
  static constexpr std::string_view kName = "LivingLease";
  static void list(auto& f, auto& x) {
    f.json("id", x.id, style::kQuoted);
    f.json("ttl", x.ttl);
  }
};

struct RevokedLease : kv::FieldListOf<kv::Lease> {
  static constexpr std::string_view kName = "RevokedLease";
  static void list(auto& f, auto& x) {
    f.json("id", x.id, style::kQuoted);
    f.json("revoked", true);
    f.json("revision", x.revision);
  }
};

struct InspectedLease : kv::FieldListOf<kv::Lease> {
  static constexpr std::string_view kName = "InspectedLease";
  static void list(auto& f, auto& x) {
    std::vector<std::string_view> texts;
    std::vector<std::string> others;
    for (const std::string& key : x.keys)
      is_utf8(key) ? texts.push_back(key) : append_base64(others.emplace_back(), key);
    f.json("id", x.id, style::kQuoted);
    f.json("ttl", x.ttl);
    f.json("remaining", x.remaining);
    f.json("keys", texts);
    f.json("keys_base64", others, style::kIfSet);
    f.json("filtered", x.filtered, style::kIfSet);
    f.json("more", x.more, style::kIfSet);
  }
};

void list_leases(HandlerContext& context, Call&& call, Responder&& respond) {
  Params params(call.query, call.fields);
  kv::LeaseListRequest request;
  params.page(request, context.options.list_limit_default);
  serve(context.backend, call, std::move(request), std::move(respond), json_of<kv::LeaseList>);
}

/// A keep-alive may repeat the body of its grant. The store refuses it if the ttl is another.
template <LeaseAction Action, class Shape>
void serve_lease(HandlerContext& context, Call&& call, Responder&& respond) {
  kv::LeaseRequest request{.action = Action,
                           .idempotency_key = call.fields.idempotency_key.value_or("")};
  if (call.route->body.schema != nullptr && !read_body(call, request, respond)) return;
  if (Action == LeaseAction::kGrant) {
    if (request.ttl.count() == 0)
      return answer_bad_request(call, "the field \"ttl\" is missing", respond);
  } else if (request.id != 0 && request.id != parse_lease_id(call.key)) {
    return answer_bad_request(call, "the body and the path name different leases", respond);
  } else if (request.id = parse_lease_id(call.key).value_or(0); request.id == 0) {
    const kv::Error error(kv::Errc::kLeaseNotFound, "the path does not end in the id of a lease");
    return answer_error(error, call.is_write(), false, respond);
  }
  serve(context.backend, call, std::move(request), std::move(respond), json_as<Shape>);
}

}  // namespace

std::vector<Route> lease_routes() {
  using namespace parameter;
  constexpr Parameter kId{.name = "id", .type = Type::kSegment, .help = "The id of a lease."};
  const RouteBody terms = body_of<kv::LeaseRequest>(RouteBody::Kind::kOptionalJson);
  return {
      {.method = Method::kGet,
       .path = "/v1/leases",
       .id = "listLeases",
       .summary = "List the leases",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = list_leases,
       .parameters = {kLimit, kCursor, kAnyTag},
       .body = {RouteBody::Kind::kRefused},
       .answers = {{"One page.", schema_of<kv::LeaseList>}}},
      {.method = Method::kPost,
       .path = "/v1/leases",
       .id = "grantLease",
       .summary = "Grant a lease; the body needs a ttl",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = serve_lease<LeaseAction::kGrant, LivingLease>,
       .parameters = {kIdempotencyKey, kAfterRevision},
       .body = terms,
       .answers = {{"The new lease.", schema_as<LivingLease>}},
       .errors = {Code::kLeaseNotFound, Code::kLeaseExists}},
      {.method = Method::kGet,
       .path = "/v1/leases/{id}",
       .id = "inspectLease",
       .summary = "Read a lease's remaining time and its keys",
       .guard = Guard::kStore,
       .access = Access::kRead,
       .handler = serve_lease<LeaseAction::kInspect, InspectedLease>,
       .parameters = {kId, kAnyTag},
       .answers = {{"The lease.", schema_as<InspectedLease>}},
       .errors = {Code::kLeaseNotFound}},
      {.method = Method::kPut,
       .path = "/v1/leases/{id}",
       .id = "keepAlive",
       .summary = "Renew a lease",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = serve_lease<LeaseAction::kKeepAlive, LivingLease>,
       .parameters = {kId, kIdempotencyKey, kAfterRevision},
       .body = terms,
       .answers = {{"The lease lives on.", schema_as<LivingLease>}},
       .errors = {Code::kLeaseNotFound}},
      {.method = Method::kDelete,
       .path = "/v1/leases/{id}",
       .id = "revokeLease",
       .summary = "End a lease and delete its keys",
       .guard = Guard::kStore,
       .access = Access::kWriteMany,
       .handler = serve_lease<LeaseAction::kRevoke, RevokedLease>,
       .parameters = {kId, kIdempotencyKey, kAfterRevision},
       .body = {RouteBody::Kind::kRefused},
       .answers = {{"The lease has ended.", schema_as<RevokedLease>}},
       .errors = {Code::kLeaseNotFound}},
  };
}

}  // namespace cairn::http
