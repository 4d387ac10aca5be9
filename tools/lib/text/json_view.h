// Reading Cairn's JSON answers without trusting their shape.
#pragma once

#include <boost/json.hpp>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::tools {

/// The object in the text; an empty one if it is none.
[[nodiscard]] boost::json::object json_object(std::string_view text);
/// A string, or a number or truth value as it would be written; `absent` for null or nothing.
[[nodiscard]] std::string json_text(const boost::json::object& object, std::string_view name,
                                    const std::string& absent = "");
[[nodiscard]] std::uint64_t json_number(const boost::json::object& object, std::string_view name);
[[nodiscard]] const boost::json::array& json_array(const boost::json::object& object,
                                                   std::string_view name);
/// Returns the object of this name, or an empty one.
[[nodiscard]] boost::json::object json_part(const boost::json::object& object,
                                            std::string_view name);
/// Returns the objects in the array of this name.
[[nodiscard]] std::vector<std::reference_wrapper<const boost::json::object>> json_objects(
    const boost::json::object& object, std::string_view name);
/// The bytes of "name", or of "name_base64".
[[nodiscard]] std::optional<std::string> json_bytes(const boost::json::object& object,
                                                    std::string_view name);
/// Sets "name" to the bytes if they are UTF-8, and "name_base64" otherwise.
void set_json_bytes(boost::json::object& object, const std::string& name, std::string_view bytes);

}  // namespace cairn::tools
