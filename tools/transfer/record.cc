#include "tools/transfer/record.h"

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <cmath>
#include <cstdlib>

#include "http/text/encodings.h"
#include "http/text/json_text.h"
#include "tools/lib/text/text_table.h"
#include "tools/lib/text/units.h"

namespace cairn::tools::transfer {

std::optional<std::uint64_t> parse_ttl(const std::string& text) {
  char* end = nullptr;
  double milliseconds = std::strtod(text.c_str(), &end) * 1000;
  if (end != text.c_str() + text.size())
    milliseconds =
        static_cast<double>(parse_duration(text).value_or(std::chrono::seconds()).count());
  if (!(milliseconds > 0 && milliseconds <= static_cast<double>(kTtlMillisecondsMax)))
    return std::nullopt;
  return static_cast<std::uint64_t>(std::max(std::llround(milliseconds), 1LL));
}

std::string in_quotes(std::string_view name) {
  constexpr std::size_t kShownMax = 120;
  return '"' + printable(name.substr(0, kShownMax)) + (name.size() > kShownMax ? "...\"" : "\"");
}

std::string place_of(const Record& record) {
  const std::string key = "key " + in_quotes(record.key);
  return record.line == 0 ? key : "line " + std::to_string(record.line) + ", " + key;
}

void append_json_string(std::string& out, std::string_view text) {
  out += boost::json::serialize(boost::json::string_view(text));
}

void append_json_member(std::string& out, std::string_view name, std::string_view bytes) {
  out.append(1, '"').append(name);
  if (http::is_utf8(bytes))
    append_json_string(out.append("\":"), bytes);
  else
    out.append("_base64\":\"").append(http::encode_base64(bytes)).append(1, '"');
}

void append_seconds(std::string& out, std::uint64_t milliseconds) {
  out += std::to_string(milliseconds / 1000);
  if (milliseconds % 1000 == 0) return;
  out.append(1, '.').append(std::to_string(1000 + milliseconds % 1000), 1);
  while (out.back() == '0') out.pop_back();
}

void append_export_line(std::string& out, const Record& record) {
  append_json_member(out += '{', "key", record.key);
  append_json_member(out += ',', "value", record.value);
  if (record.ttl_ms != 0) append_seconds(out += ",\"ttl\":", record.ttl_ms);
  if (record.lease != 0) out += ",\"lease\":\"" + std::to_string(record.lease) + '"';
  out += "}\n";
}

}  // namespace cairn::tools::transfer
