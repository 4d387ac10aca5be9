// /v1/leases and /v1/leases/{id}.
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "http/handlers.h"
#include "http/json_reader.h"
#include "http/json_text.h"
#include "http/params.h"
#include "http/render.h"
#include "http/serve.h"
#include "http/times.h"

namespace cairn::http {
namespace {

using LeaseAction = kv::LeaseRequest::Action;

std::string open_lease_object(const kv::Lease& lease) {
  std::string out = "{\"id\":";
  append_number_string(out, lease.id);
  return out;
}

std::string render_living_lease(const kv::Lease& lease) {
  std::string out = open_lease_object(lease) + ",\"ttl\":";
  append_seconds(out, lease.ttl);
  return out + "}\n";
}

std::string render_revoked_lease(const kv::Lease& lease) {
  std::string out = open_lease_object(lease) + ",\"revoked\":true,\"revision\":";
  append_number(out, lease.revision);
  return out + "}\n";
}

std::string render_inspected_lease(const kv::Lease& lease) {
  std::vector<std::string_view> texts;
  std::vector<std::string_view> others;
  for (const std::string& key : lease.keys) (is_utf8(key) ? texts : others).push_back(key);
  std::string out = open_lease_object(lease) + ",\"ttl\":";
  append_seconds(out, lease.ttl);
  out += ",\"remaining\":";
  append_seconds(out, lease.remaining);
  out += ",\"keys\":";
  append_array(out, texts, append_json_string);
  if (!others.empty()) {
    out += ",\"keys_base64\":";
    append_array(out, others, [](std::string& to, std::string_view key) {
      to += '"';
      append_base64(to, key);
      to += '"';
    });
  }
  append_filtered(out, lease.filtered);
  out += lease.more ? ",\"more\":true}\n" : "}\n";
  return out;
}

std::string render_lease_list(const kv::LeaseList& list) {
  std::string out = "{\"leases\":";
  append_array(out, list.leases, [](std::string& to, const kv::ListedLease& lease) {
    append_number_string(to += "{\"id\":", lease.id);
    append_seconds(to += ",\"ttl\":", lease.ttl);
    append_seconds(to += ",\"remaining\":", lease.remaining);
    to += '}';
  });
  append_next(out, list.next);
  append_number(out += ",\"revision\":", list.revision);
  append_filtered(out, list.filtered);
  return out + "}\n";
}

void list_leases(HandlerContext& context, const Call& call, Responder respond) {
  Params params(call.query, call.fields);
  kv::LeaseListRequest request;
  request.limit =
      params.number("limit", context.options.list_limit_default, 1, context.options.list_limit_max);
  request.cursor = params.cursor();
  params.no_tags();
  params.no_body(call.body);
  if (auto complaint = params.complaint())
    return answer_bad_request(call, std::move(*complaint), respond);
  serve(context.backend, call, std::move(request), std::move(respond), render_lease_list);
}

/// A keep-alive may repeat the body of its grant. The store refuses it if the ttl is another.
std::optional<std::string> read_lease_terms(std::string_view body, bool grants,
                                            kv::LeaseRequest& request) {
  JsonReader json(body.empty() ? "{}" : body);
  json.object([&](std::string_view name) {
    if (name == "ttl")
      request.ttl = read_ttl(json);
    else if (name == "near" && request.near.empty())
      request.near = json.string();
    else if (name == "near_base64" && request.near.empty())
      request.near = json.base64();
    else
      json.unknown(name, "a lease has a ttl and may have one near");
  });
  if (grants && request.ttl.count() == 0) json.complain("the field \"ttl\" is missing");
  return json.finish();
}

}  // namespace

void handle_lease(HandlerContext& context, Call&& call, Responder respond) {
  const bool of_all = call.endpoint == Endpoint::kLeases;
  if (of_all && !call.is_write()) return list_leases(context, call, std::move(respond));
  Params params(call.query, call.fields);
  kv::LeaseRequest request;
  if (call.is_write())
    request.idempotency_key = params.idempotency_key();
  else
    params.no_tags();
  if (call.method == Method::kDelete) params.no_body(call.body);
  auto complaint = params.complaint();
  if (!complaint && (of_all || call.method == Method::kPut))
    complaint = read_lease_terms(call.body, of_all, request);
  if (complaint) return answer_bad_request(call, std::move(*complaint), respond);

  auto* render = render_living_lease;
  if (of_all) {
    request.action = LeaseAction::kGrant;
  } else if (const auto id = parse_lease_id(call.key); !id) {
    const kv::Error error(kv::Errc::kLeaseNotFound, "the path does not end in the id of a lease");
    return answer_error(error, call.is_write(), false, respond);
  } else {
    request.id = *id;
    if (call.method == Method::kPut) {
      request.action = LeaseAction::kKeepAlive;
    } else if (call.method == Method::kDelete) {
      request.action = LeaseAction::kRevoke;
      render = render_revoked_lease;
    } else {
      render = render_inspected_lease;
    }
  }
  serve(context.backend, call, std::move(request), std::move(respond), render);
}

}  // namespace cairn::http
