#include "tools/lib/text/json_view.h"

#include <array>
#include <cstdio>

#include "http/text/encodings.h"
#include "http/text/json_text.h"
#include "tools/lib/text/units.h"

namespace cairn::tools {

boost::json::object json_object(std::string_view text) {
  boost::system::error_code error;
  auto value = boost::json::parse(text, error);
  if (error || !value.is_object()) return {};
  return std::move(value.get_object());
}

std::string json_text(const boost::json::object& object, std::string_view name,
                      const std::string& absent) {
  const auto* value = object.if_contains(name);
  if (!value || value->is_null()) return absent;
  if (value->is_string()) return std::string(value->get_string());
  if (!value->is_double()) return boost::json::serialize(*value);
  std::array<char, 32> text{};  // Boost would write 59.5 as 5.95E1.
  std::snprintf(text.data(), text.size(), "%.15g", value->get_double());
  return text.data();
}

std::uint64_t json_number(const boost::json::object& object, std::string_view name) {
  return parse_number(json_text(object, name)).value_or(0);
}

const boost::json::array& json_array(const boost::json::object& object, std::string_view name) {
  static const boost::json::array kNone;
  const auto* value = object.if_contains(name);
  return value && value->is_array() ? value->get_array() : kNone;
}

boost::json::object json_part(const boost::json::object& object, std::string_view name) {
  const boost::json::value* const value = object.if_contains(name);
  return value != nullptr && value->is_object() ? value->get_object() : boost::json::object();
}

std::vector<std::reference_wrapper<const boost::json::object>> json_objects(
    const boost::json::object& object, std::string_view name) {
  std::vector<std::reference_wrapper<const boost::json::object>> objects;
  for (const auto& value : json_array(object, name))
    if (value.is_object()) objects.emplace_back(value.get_object());
  return objects;
}

std::optional<std::string> json_bytes(const boost::json::object& object, std::string_view name) {
  const auto* plain = object.if_contains(name);
  if (plain && plain->is_string()) return std::string(plain->get_string());
  const auto* encoded = object.if_contains(std::string(name) + "_base64");
  if (encoded && encoded->is_string()) return http::decode_padded_base64(encoded->get_string());
  return std::nullopt;
}

void set_json_bytes(boost::json::object& object, const std::string& name, std::string_view bytes) {
  if (http::is_utf8(bytes))
    object[name] = bytes;
  else
    object[name + "_base64"] = http::encode_base64(bytes);
}

}  // namespace cairn::tools
