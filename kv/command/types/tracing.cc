#include "cairn/kv/tracing.h"

#include <cstddef>

#include "kv/command/util/hex.h"

namespace cairn::kv {
namespace {

/// The version, the trace's id, the span's id and the flags. Each x is a lower-case hex digit.
constexpr std::string_view kTraceParentForm =
    "xx-xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-xxxxxxxxxxxxxxxx-xx";

bool begins_as_traceparent(std::string_view text) {
  if (text.size() < kTraceParentForm.size()) return false;
  for (std::size_t i = 0; i < kTraceParentForm.size(); ++i) {
    const char c = text[i];
    const bool is_digit = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
    if (kTraceParentForm[i] == 'x' ? !is_digit : c != '-') return false;
  }
  return true;
}

std::uint64_t traceparent_number(std::string_view digits) {
  std::uint64_t number = 0;
  for (const char c : digits)
    number = number << 4 | static_cast<std::uint64_t>(c <= '9' ? c - '0' : c - 'a' + 10);
  return number;
}

}  // namespace

std::string span_id_text(std::uint64_t id) {
  return padded_hex(id);
}

std::string TraceId::text() const {
  return empty() ? std::string() : span_id_text(high) + span_id_text(low);
}

std::optional<TraceParent> TraceParent::parse(StringViewArg text) {
  if (!begins_as_traceparent(text) || text.starts_with("ff")) return std::nullopt;
  // Only a traceparent version above 00 may have further fields.
  const std::string_view rest = text.substr(kTraceParentForm.size());
  if (!rest.empty() && (text.starts_with("00") || rest.front() != '-')) return std::nullopt;
  const TraceParent parent{
      {traceparent_number(text.substr(3, 16)), traceparent_number(text.substr(19, 16))},
      traceparent_number(text.substr(36, 16)),
      (traceparent_number(text.substr(53, 2)) & 1) != 0};
  if (parent.empty()) return std::nullopt;
  return parent;
}

std::string TraceParent::text() const {
  if (empty()) return {};
  std::string text = "00-";
  text.append(trace_id.text()).append("-").append(span_id_text(span_id));
  text.append(sampled ? "-01" : "-00");
  return text;
}

}  // namespace cairn::kv
