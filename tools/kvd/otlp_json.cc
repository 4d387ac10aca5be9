// Every text of a span is a constant that needs no escaping.
#include "tools/kvd/otlp_json.h"

#include <charconv>
#include <chrono>
#include <set>

#include "http/text/json_text.h"
#include "tools/lib/text/json_view.h"

namespace cairn::tools {
namespace {

void begin_otlp_element(std::string& out) {
  if (out.back() != '[') out += ',';
}

void begin_attribute(std::string& out, std::string_view key) {
  begin_otlp_element(out);
  out.append(R"({"key":")").append(key).append(R"(","value":{)");
}

void append_attribute(std::string& out, std::string_view key, std::string_view text) {
  begin_attribute(out, key);
  out.append(R"("stringValue":")").append(text).append(R"("}})");
}

void append_attribute(std::string& out, std::string_view key, std::uint64_t number) {
  begin_attribute(out, key);
  out += R"("intValue":)";
  http::append_number_string(out, number);
  out += "}}";
}

void append_unix_nanos(std::string& out, std::chrono::system_clock::time_point time) {
  const std::chrono::nanoseconds nanos = time.time_since_epoch();
  http::append_number_string(out, static_cast<std::uint64_t>(nanos.count()));
}

void append_otlp_span(std::string& out, const kv::TraceSpan& span) {
  begin_otlp_element(out);
  out.append(R"({"traceId":")").append(span.trace_id.text());
  out.append(R"(","spanId":")").append(kv::span_id_text(span.id));
  if (span.parent_id != 0)
    out.append(R"(","parentSpanId":")").append(kv::span_id_text(span.parent_id));
  out.append(R"(","name":")").append(span.name).append(R"(","kind":)");
  http::append_number(out, static_cast<std::uint64_t>(span.kind));
  out += R"(,"startTimeUnixNano":)";
  append_unix_nanos(out, span.begun);
  out += R"(,"endTimeUnixNano":)";
  append_unix_nanos(out, span.begun + span.duration);
  out += R"(,"attributes":[)";
  if (span.partition) append_attribute(out, "cairn.partition", *span.partition);
  if (span.peer != 0) append_attribute(out, "cairn.peer", span.peer);
  if (!span.read_path.empty()) append_attribute(out, "cairn.read_path", span.read_path);
  if (span.steps_omitted != 0) append_attribute(out, "cairn.steps_omitted", span.steps_omitted);
  if (!span.error.empty()) append_attribute(out, "error.type", span.error);
  if (span.unfinished) {
    begin_attribute(out, "cairn.unfinished");
    out += R"("boolValue":true}})";
  }
  out += span.error.empty() ? "]}" : R"(],"status":{"code":2}})";
}

}  // namespace

std::string otlp_request(const std::vector<kv::TraceSpan>& spans) {
  constexpr std::size_t kUsualSpanBytes = 320;
  std::set<std::uint64_t> nodes;
  for (const kv::TraceSpan& span : spans) nodes.insert(span.node);
  std::string out = R"({"resourceSpans":[)";
  out.reserve((spans.size() + nodes.size()) * kUsualSpanBytes);
  for (const std::uint64_t node : nodes) {
    begin_otlp_element(out);
    out += R"({"resource":{"attributes":[)";
    append_attribute(out, "service.name", "cairn");
    append_attribute(out, "service.instance.id", std::to_string(node));
    out += R"(]},"scopeSpans":[{"scope":{"name":"cairn","version":")" CAIRN_VERSION R"("},)";
    out += R"("spans":[)";
    for (const kv::TraceSpan& span : spans)
      if (span.node == node) append_otlp_span(out, span);
    out += "]}]}";
  }
  out += "]}";
  return out;
}

std::uint64_t otlp_rejected_spans(std::string_view response) {
  constexpr std::size_t kResponseBytesMax = 64u << 10;
  const boost::json::object body = json_object(response.substr(0, kResponseBytesMax));
  const boost::json::value* const partial = body.if_contains("partialSuccess");
  if (partial == nullptr || !partial->is_object()) return 0;
  const std::string digits = json_text(partial->get_object(), "rejectedSpans");
  std::uint64_t rejected = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), rejected);
  return rejected;
}

}  // namespace cairn::tools
