#include "http/json/render.h"

#include "http/json/json_shape.h"
#include "http/text/encodings.h"
#include "http/text/json_text.h"
#include "http/text/times.h"

namespace cairn::http {
namespace {

void append_previous(std::string& out, const std::optional<kv::Item>& previous) {
  out += ",\"prev\":";
  append_item_or_null(out, previous);
}

void append_prefixes(std::string& out, const std::vector<std::string>& prefixes) {
  std::vector<std::string_view> texts;
  std::vector<std::string> others;
  for (const std::string& prefix : prefixes)
    is_utf8(prefix) ? texts.push_back(prefix) : append_base64(others.emplace_back(), prefix);
  JsonWriter(out).json("prefixes", texts);
  JsonWriter(out).json("prefixes_base64", others, style::kIfSet);
}

}  // namespace

void append_filtered(std::string& out, bool filtered) {
  if (filtered) out += ",\"filtered\":true";
}

void append_item_members(std::string& out, const kv::Item& item, bool with_value) {
  append_json_bytes(out, "key", item.key);
  if (with_value) {
    out += ',';
    append_json_bytes(out, "value", item.value);
  }
  out += ",\"create_revision\":";
  append_number(out, item.create_revision);
  out += ",\"mod_revision\":";
  append_number(out, item.mod_revision);
  out += ",\"version\":";
  append_number_string(out, item.version);
  if (item.lease != 0) {
    out += ",\"lease\":";
    append_number_string(out, item.lease);
  }
  if (item.ttl.count() != 0) {
    out += ",\"ttl\":";
    append_seconds(out, item.ttl);
  }
}

void append_item(std::string& out, const kv::Item& item, bool with_value) {
  out += '{';
  append_item_members(out, item, with_value);
  out += '}';
}

void append_item_or_null(std::string& out, const std::optional<kv::Item>& item) {
  if (item) {
    append_item(out, *item, true);
  } else {
    out += "null";
  }
}

std::string render_item(const kv::Item& item) {
  std::string out;
  out.reserve(item.key.size() + item.value.size() + 128);
  append_item(out, item, true);
  out += '\n';
  return out;
}

std::string render_put(const kv::PutResult& result, bool with_previous) {
  using namespace std::string_view_literals;  // A plain literal is measured at each call.
  std::string out;
  out.reserve(96);
  out += "{\"revision\":"sv;
  append_number(out, result.revision);
  out += ",\"version\":"sv;
  append_number_string(out, result.version);
  out += result.created ? ",\"created\":true"sv : ",\"created\":false"sv;
  if (with_previous) append_previous(out, result.previous);
  out += "}\n"sv;
  return out;
}

std::string render_remove(const kv::RemoveResult& result, bool with_previous) {
  std::string out =
      result.deleted ? "{\"deleted\":1,\"revision\":" : "{\"deleted\":0,\"revision\":";
  append_number(out, result.revision);
  if (with_previous) append_previous(out, result.previous);
  out += "}\n";
  return out;
}

std::string render_scan(const kv::ScanResult& result, bool keys_only, bool count_only,
                        bool with_prefixes) {
  std::string out;
  if (count_only) {
    out += "{\"count\":";
    append_number_string(out, result.count);
  } else {
    out += "{\"items\":";
    append_array(out, result.items, [keys_only](std::string& to, const kv::Item& item) {
      append_item(to, item, !keys_only);
    });
    if (with_prefixes) append_prefixes(out, result.prefixes);
    JsonWriter(out).json("next", result.next, style::kCursor);
  }
  out += ",\"revision\":";
  append_number(out, result.revision);
  append_filtered(out, result.filtered);
  out += "}\n";
  return out;
}

}  // namespace cairn::http
