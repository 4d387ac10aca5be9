#include "http/json/json_shape.h"

#include <algorithm>

#include "http/routing/params.h"
#include "http/text/encodings.h"
#include "kv/command/util/plain_text.h"

namespace cairn::http {

void JsonWriter::write(kv::PartitionName name, kv::FieldStyle /*how*/) {
  out_ += name.metadata ? "\"metadata\"" : std::to_string(name.partition);
}

void JsonWriter::write(const JsonCounts& counts, kv::FieldStyle /*how*/) {
  out_ += '{';
  for (const auto& [name, count] : counts) {
    if (out_.back() != '{') out_ += ',';
    append_json_string(out_, name);
    append_number_string(out_ += ':', count);
  }
  out_ += '}';
}

void JsonWriter::write_number(std::uint64_t number, kv::FieldStyle how) {
  if (number == 0 && how.has(style::kOrNull)) {
    out_ += "null";
  } else if (how.has(style::kUnixTime)) {
    kv::append_utc_time(out_ += '"', number);
    out_ += '"';
  } else {
    how.has(style::kQuoted) ? append_number_string(out_, number) : append_number(out_, number);
  }
}

void JsonWriter::write_text(std::string_view text, kv::FieldStyle how) {
  if (!how.has(style::kCursor)) return append_json_string(out_, text);
  append_base64url(out_ += '"', text);
  out_ += '"';
}

void BodyReader::read(std::string& field, kv::FieldStyle how) {
  field = in_.string();
  const auto unprintable = [](char c) { return c < 0x20 || c >= 0x7F; };
  if (how.has(style::kAddress) && std::ranges::any_of(field, unprintable))
    in_.complain("an address has printable ASCII characters only");
}

void BodyReader::read(std::chrono::milliseconds& field, kv::FieldStyle how) {
  field = how.has(style::kTtl) ? read_ttl(in_) : in_.duration();
}

std::uint64_t BodyReader::number(kv::FieldStyle how, std::uint64_t most) {
  const std::uint64_t n = how.has(style::kSize) ? in_.byte_size() : in_.number();
  if (how.max != 0) most = how.max;
  if (n < how.min || n > most)
    in_.complain("expected " + std::to_string(how.min) + " to " + std::to_string(most));
  return n;
}

std::string BodyReader::hint() const {
  if (offered_.empty()) return "this route takes none";
  std::string text = offered_.size() == 1 ? "known is " : "known are ";
  for (const std::string_view& name : offered_)
    text.append(&name == offered_.data() ? "" : ", ").append(name);
  return text;
}

std::string name_schema(Schemas& named, std::string_view name, std::string schema) {
  named[std::string(name)] = std::move(schema);
  return R"({"$ref":"#/components/schemas/)" + std::string(name) + "\"}";
}

std::string SchemaWriter::typed(std::string_view type, std::string_view rest, bool or_null) {
  const std::string quoted = '"' + std::string(type) + '"';
  return R"({"type":)" + (or_null ? '[' + quoted + R"(,"null"])" : quoted) + std::string(rest) +
         '}';
}

std::string SchemaWriter::or_null_if(bool or_null, const std::string& schema) {
  return or_null ? R"({"oneOf":[)" + schema + R"(,{"type":"null"}]})" : schema;
}

std::string SchemaWriter::number(bool is_signed, kv::FieldStyle how, bool or_null) const {
  std::string bounds = is_signed ? "" : R"(,"minimum":)" + std::to_string(how.min);
  if (how.max != 0) bounds += R"(,"maximum":)" + std::to_string(how.max);
  if (how.has(style::kSize)) bounds += R"(,"description":"Bytes, or a size such as 64MiB.")";
  if (of_body_) return R"({"type":["integer","string"])" + bounds + '}';
  if (how.has(style::kUnixTime)) return typed("string", R"(,"format":"date-time")");
  if (how.has(style::kQuoted)) return typed("string", R"(,"pattern":"^[0-9]+$")", or_null);
  return typed("integer", bounds, or_null);
}

std::string SchemaWriter::duration(bool in_seconds) const {
  if (of_body_)
    return R"({"type":["number","string"],"description":"Seconds, or a duration such as 10m."})";
  return typed("number",
               in_seconds ? R"(,"description":"Seconds.")" : R"(,"description":"Milliseconds.")");
}

void SchemaWriter::add(std::string_view name, const std::string& schema, kv::FieldStyle how) {
  const std::string quoted = '"' + std::string(name) + '"';
  const bool required =
      of_body_ ? how.has(style::kRequired) : !how.has(style::kOptional | style::kIfSet);
  // In a body, a member that is null counts as absent.
  const bool nullable = of_body_ && !required;
  properties_ +=
      ',' + quoted + ':' + (nullable ? R"({"anyOf":[)" + schema + R"(,{"type":"null"}]})" : schema);
  if (!how.has(style::kBytes)) {
    if (required) required_ += ',' + quoted;
    return;
  }
  const std::string encoded = '"' + std::string(name) + "_base64\"";
  properties_ += ',' + encoded + ':' + typed("string", R"(,"contentEncoding":"base64")", nullable);
  const auto having = [](const std::string& member) {
    return R"({"properties":{)" + member + R"(:{}},"required":[)" + member + "]}";
  };
  if (required) choices_ += R"(,{"oneOf":[)" + having(quoted) + ',' + having(encoded) + "]}";
}

std::string SchemaWriter::finish(std::string_view name) {
  std::string rest = R"(,"properties":{)" + properties_.erase(0, 1) + '}';
  if (!required_.empty()) rest += R"(,"required":[)" + required_.substr(1) + ']';
  if (!choices_.empty()) rest += R"(,"allOf":[)" + choices_.substr(1) + ']';
  if (of_body_) rest += R"(,"additionalProperties":false)";
  return name_schema(named_, std::string(name) + (of_body_ ? "Body" : ""), typed("object", rest));
}

}  // namespace cairn::http
