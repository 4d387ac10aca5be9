// Quotas of keys and bytes by prefix: /v1/quotas.
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "cairn/kv/quota.h"
#include "http/handlers.h"
#include "http/json_reader.h"
#include "http/json_text.h"
#include "http/params.h"
#include "http/render.h"
#include "http/serve.h"

namespace cairn::http {
namespace {

void append_quota_bound(std::string& out, const std::optional<std::uint64_t>& bound) {
  if (bound) return append_number_string(out, *bound);
  out += "null";
}

void append_quota(std::string& out, const kv::Quota& quota) {
  out += '{';
  append_json_bytes(out, "prefix", quota.prefix);
  out += ",\"keys_max\":";
  append_quota_bound(out, quota.keys_max);
  out += ",\"bytes_max\":";
  append_quota_bound(out, quota.bytes_max);
  out += ",\"keys\":";
  append_number_string(out, quota.keys);
  out += ",\"bytes\":";
  append_number_string(out, quota.bytes);
  out += quota.settled ? ",\"settled\":true}" : ",\"settled\":false}";
}

std::string render_quotas(const kv::Quotas& all) {
  std::string out = "{\"quotas\":";
  append_array(out, all.quotas, append_quota);
  append_filtered(out, all.filtered);
  out += "}\n";
  return out;
}

std::optional<std::string> read_quota_bounds(const std::string& body, kv::QuotaRequest& request) {
  JsonReader json(body);
  json.object([&](std::string_view name) {
    if (name == "keys_max")
      request.keys_max = json.number();
    else if (name == "bytes_max")
      request.bytes_max = json.byte_size();
    else
      json.unknown(name, "known are keys_max and bytes_max; the prefix stands in the query");
  });
  return json.finish();
}

}  // namespace

void handle_quotas(HandlerContext& context, Call&& call, Responder respond) {
  using Action = kv::QuotaRequest::Action;
  Params params(call.query, call.fields);
  const auto prefix = params.text("prefix");
  kv::QuotaRequest request{.prefix = std::string(prefix.value_or(""))};
  if (call.method == Method::kPut) request.action = Action::kSet;
  if (call.method == Method::kDelete) request.action = Action::kRemove;
  if (request.action == Action::kList)
    params.no_tags();
  else if (!prefix)
    params.complain("the parameter \"prefix\" is missing; an empty one means all keys");
  std::optional<std::string> complaint = params.complaint();
  if (!complaint && request.action == Action::kSet)
    complaint = read_quota_bounds(call.body, request);
  if (complaint) return answer_bad_request(call, std::move(*complaint), respond);
  serve(context.backend, call, std::move(request), std::move(respond), render_quotas);
}

}  // namespace cairn::http
