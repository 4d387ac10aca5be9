#include "kv/command/requests/audit_record.h"

#include <kj/encoding.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "kv/command/codec/policy.h"
#include "kv/command/util/plain_text.h"

namespace cairn::kv {
namespace {

/// This limit keeps a line within what syslog takes as one message.
constexpr std::size_t kAuditTextBytesMax = 4096;

void append_audit_number(std::string& out, std::uint64_t value) {
  std::array<char, 20> digits{};
  out.append(digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr);
}

/// Only what a JSON string or a terminal could not take is encoded, so that keys stay readable.
void append_percent_encoded(std::string& out, std::string_view bytes) {
  const auto is_plain = [](char c) {
    return c >= ' ' && c <= '~' && c != '"' && c != '\\' && c != '%';
  };
  const char* const end = bytes.data() + bytes.size();
  for (const char* next = bytes.data(); next != end;) {
    const char* const odd = std::find_if_not(next, end, is_plain);
    out.append(next, odd);
    next = std::find_if(odd, end, is_plain);
    if (odd != next) out += kj::encodeUriComponent(kj::arrayPtr(odd, next)).cStr();
  }
}

}  // namespace

void AuditFields::begin(std::string_view name) {
  constexpr std::size_t kUsualBytes = 96;
  if (json_.empty()) json_.reserve(kUsualBytes);
  json_.append(",\"").append(name).append("\":");
}

AuditFields& AuditFields::text(std::string_view name, std::string_view bytes) {
  begin(name);
  json_ += '"';
  append_percent_encoded(json_, without_tokens(std::string(bytes.substr(0, kAuditTextBytesMax))));
  json_ += '"';
  if (bytes.size() > kAuditTextBytesMax) number(std::string(name) + "_bytes", bytes.size());
  return *this;
}

AuditFields& AuditFields::text_if_any(std::string_view name, std::string_view bytes) {
  return bytes.empty() ? *this : text(name, bytes);
}

AuditFields& AuditFields::range(std::string_view prefix, std::string_view start,
                                std::string_view end) {
  if (!prefix.empty() || (start.empty() && end.empty())) text("prefix", prefix);
  return text_if_any("start", start).text_if_any("end", end);
}

AuditFields& AuditFields::number(std::string_view name, std::uint64_t value) {
  begin(name);
  append_audit_number(json_, value);
  return *this;
}

AuditFields& AuditFields::id(std::string_view name, std::uint64_t value) {
  return text(name, std::to_string(value));
}

AuditFields& AuditFields::flag(std::string_view name, bool value) {
  begin(name);
  json_ += value ? "true" : "false";
  return *this;
}

bool AuditRecord::has_room() {
  if (acts.size() < acts_max) return true;
  ++acts_omitted;
  return false;
}

AuditFields& AuditRecord::act(std::string_view action, AuditAct::Branch branch) {
  if (!has_room()) return unused = {};
  acts.push_back({.branch = branch});
  return acts.back().fields.text("action", action);
}

std::size_t append_audit_lines(std::string& out, const AuditRecord& record,
                               const AuditStamp& stamp) {
  std::size_t lines = 0;
  for (const AuditAct& act : record.acts) {
    if (act.branch != AuditAct::Branch::kAlways && record.taken && act.branch != *record.taken)
      continue;
    out += "{\"time\":\"";
    append_utc_time(out, stamp.wall_ms);
    out += "\",\"node\":";
    append_audit_number(out, stamp.node);
    out += ",\"request\":";
    append_audit_number(out, stamp.request);
    out.append(record.who.json()).append(act.fields.json()).append(record.outcome.json());
    if (record.acts_omitted > 0) {
      out += ",\"omitted\":";
      append_audit_number(out, record.acts_omitted);
    }
    out += "}\n";
    ++lines;
  }
  return lines;
}

}  // namespace cairn::kv
