// What the store keeps and how it fares: /v1/history, /v1/usage and /v1/debug/slow.
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "http/handlers.h"
#include "http/json_reader.h"
#include "http/json_text.h"
#include "http/params.h"
#include "http/render.h"
#include "http/serve.h"
#include "http/times.h"

namespace cairn::http {
namespace {

constexpr std::uint32_t kUsageChildrenMax = 10'000;

std::string render_history(const kv::HistoryState& state) {
  std::string out = "{\"window\":";
  append_seconds(out, state.settings.window);
  out += ",\"bytes_max\":";
  append_number_string(out, state.settings.bytes_max);
  out += ",\"oldest_revision\":";
  append_number_or_null(out, state.oldest);
  out += ",\"bytes\":";
  append_number_string(out, state.bytes);
  out += ",\"revision\":";
  append_number(out, state.revision);
  if (state.ttls_unknown_until != 0)
    append_number(out += ",\"ttls_unknown_until\":", state.ttls_unknown_until);
  out += "}\n";
  return out;
}

// A setting that the body leaves out stays as it is.
void change_history(Backend& backend, Call&& call, const Responder& respond) {
  std::optional<std::chrono::milliseconds> window;
  std::optional<std::uint64_t> bytes_max;
  JsonReader json(call.body);
  json.object([&](std::string_view name) {
    if (name == "window")
      window = json.duration();
    else if (name == "bytes_max")
      bytes_max = json.byte_size();
    else
      json.unknown(name, "known are window and bytes_max");
  });
  if (!window && !bytes_max) json.complain("the field \"window\" is missing");
  if (auto complaint = json.finish())
    return answer_bad_request(call, std::move(*complaint), respond);
  ask(backend, kv::HistoryRequest{},
      [&backend, call = std::move(call), respond, window,
       bytes_max](const kv::Result<kv::HistoryState>& now) {
        if (!now) return answer_error(now.error(), true, false, respond);
        const kv::HistorySettings wanted{window.value_or(now->settings.window),
                                         bytes_max.value_or(now->settings.bytes_max)};
        serve(backend, call, kv::HistoryRequest{.change = wanted}, respond, render_history);
      });
}

void append_usage_members(std::string& out, const kv::PrefixUsage& usage) {
  append_json_bytes(out, "prefix", usage.prefix);
  out += ",\"keys\":";
  append_number_string(out, usage.keys);
  out += ",\"bytes\":";
  append_number_string(out, usage.bytes);
}

std::string render_usage(const kv::Usage& usage) {
  std::string out = "{";
  append_usage_members(out, usage.total);
  out += ",\"children\":";
  append_array(out, usage.children, [](std::string& to, const kv::PrefixUsage& child) {
    to += '{';
    append_usage_members(to, child);
    to += '}';
  });
  out += usage.more ? ",\"more\":true,\"revision\":" : ",\"more\":false,\"revision\":";
  append_number(out, usage.revision);
  out += "}\n";
  return out;
}

void append_timed_phase(std::string& out, const kv::Phase& phase) {
  out += "{\"name\":";
  append_json_string(out, phase.name);
  out += ",\"ms\":";
  append_milliseconds(out, phase.duration);
  if (!phase.detail.empty()) {
    out += ",\"detail\":";
    append_json_string(out, phase.detail);
  }
  out += '}';
}

void append_slow_request(std::string& out, const kv::SlowRequest& request) {
  out += "{\"ended\":\"";
  append_time(out, std::chrono::floor<std::chrono::milliseconds>(request.ended));
  out += "\",\"kind\":";
  append_json_string(out, request.kind);
  out += ",\"partition\":";
  append_number(out, request.partition);
  out += ",\"outcome\":";
  append_json_string(out, request.outcome);
  out += ",\"ms\":";
  append_milliseconds(out, request.timing.total);
  out += ",\"phases\":";
  append_array(out, request.timing.phases, append_timed_phase);
  out += '}';
}

}  // namespace

void handle_history(HandlerContext& context, Call&& call, Responder respond) {
  Params params(call.query, call.fields);
  if (!call.is_write()) params.no_tags();
  if (auto complaint = params.complaint())
    return answer_bad_request(call, std::move(*complaint), respond);
  if (call.is_write()) return change_history(context.backend, std::move(call), respond);
  serve(context.backend, call, kv::HistoryRequest{}, std::move(respond), render_history);
}

void handle_usage(HandlerContext& context, Call&& call, Responder respond) {
  Params params(call.query, call.fields);
  kv::UsageRequest request;
  request.prefix = params.text("prefix").value_or("");
  request.limit = params.number("limit", request.limit, 0, kUsageChildrenMax);
  params.no_tags();
  if (auto complaint = params.complaint())
    return answer_bad_request(call, std::move(*complaint), respond);
  serve(context.backend, call, std::move(request), std::move(respond), render_usage);
}

Response slow_requests_response(const Backend& backend) {
  Response r;
  r.body = "{\"requests\":";
  append_array(r.body, backend.slow_requests(), append_slow_request);
  r.body += "}\n";
  return r;
}

}  // namespace cairn::http
