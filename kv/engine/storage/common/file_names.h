// The names of numbered files in a database's directory, such as "000012.log".
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::kv {

[[nodiscard]] inline std::string numbered_name(std::uint64_t number, std::string_view suffix) {
  std::string name = std::to_string(number);
  if (name.size() < 6) name.insert(0, 6 - name.size(), '0');
  return name.append(suffix);
}

[[nodiscard]] inline std::string value_file_name(std::uint64_t number) {
  return numbered_name(number, ".val");
}

[[nodiscard]] inline std::optional<std::uint64_t> value_file_number(std::string_view path) {
  const std::string_view name = path.substr(path.rfind('/') + 1);
  std::uint64_t number = 0;
  std::from_chars(name.data(), name.data() + name.size(), number);
  return name == value_file_name(number) ? std::optional(number) : std::nullopt;
}

}  // namespace cairn::kv
