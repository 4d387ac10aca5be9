#include "tools/lib/settings/setting_values.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <string_view>
#include <vector>

#include "tools/lib/text/plain_text.h"
#include "tools/lib/text/units.h"
#include "wal/port/paths.h"
#include "wal/port/system.h"

namespace cairn::tools {
namespace {

std::string in_quotes(const std::string& text) {
  return '"' + text + '"';
}

std::string range_error(const Setting& setting, const std::string& text,
                        std::string (*format)(std::uint64_t)) {
  std::string most = setting.max == UINT64_MAX ? "" : format(setting.max);
  return text + " is out of range: " + format(setting.min) + " .. " + most;
}

std::string format_plain(std::uint64_t value) {
  return std::to_string(value);
}
std::string format_size(std::uint64_t value) {
  return format_bytes(value);
}
std::string format_time(std::uint64_t value) {
  return format_duration(std::chrono::milliseconds(value));
}

std::optional<std::string> settle_switch(std::string& value) {
  constexpr std::array<std::string_view, 4> kOn{"true", "yes", "on", "1"};
  constexpr std::array<std::string_view, 4> kOff{"false", "no", "off", "0"};
  std::string word = value;
  for (char& c : word) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  const bool on = std::find(kOn.begin(), kOn.end(), word) != kOn.end();
  if (!on && std::find(kOff.begin(), kOff.end(), word) == kOff.end())
    return in_quotes(value) + " is neither true nor false";
  value = on ? "true" : "false";
  return std::nullopt;
}

std::optional<std::uint64_t> amount_of(Setting::Kind kind, const std::string& text) {
  if (kind == Setting::Kind::kBytes) return parse_bytes(text);
  if (kind == Setting::Kind::kNumber) return parse_number(text);
  const auto duration = parse_duration(text);
  if (!duration) return std::nullopt;
  return static_cast<std::uint64_t>(duration->count());
}

std::optional<std::string> wrong_amount(const Setting& setting, const std::string& text) {
  auto* format = format_plain;
  const char* example = "a number";
  if (setting.kind == Setting::Kind::kBytes) {
    format = format_size;
    example = "a size, such as 64MiB";
  } else if (setting.kind == Setting::Kind::kDuration) {
    format = format_time;
    example = "a duration, such as 50ms or 10s";
  }
  const auto value = amount_of(setting.kind, text);
  if (!setting.zero_word.empty() && text == setting.zero_word) return std::nullopt;
  const std::string other = setting.zero_word.empty() ? "" : ", or " + setting.zero_word;
  const char* const units = setting.kind == Setting::Kind::kBytes
                                ? "; the units are B, kB, MB, GB, TB, KiB, MiB, GiB and TiB"
                                : "";
  if (!value) return in_quotes(text) + " is not " + example + other + units;
  if (*value < setting.min || *value > setting.max)
    return range_error(setting, text, format) + other;
  return std::nullopt;
}

std::string with_commas(const std::vector<std::string>& words) {
  std::string out;
  for (const std::string& word : words) out += (out.empty() ? "" : ",") + word;
  return out;
}

bool names_variable(const std::string& path) {
  const auto at = path.find('$');
  if (at == std::string::npos || at + 1 == path.size()) return false;
  const char next = path[at + 1];
  return next == '{' || next == '_' || (next >= 'A' && next <= 'Z') || (next >= 'a' && next <= 'z');
}

}  // namespace

std::optional<std::string> settle_value(const Setting& setting, std::string& value) {
  using Kind = Setting::Kind;
  if (setting.kind == Kind::kText || setting.kind == Kind::kPaths) return std::nullopt;
  if (setting.kind == Kind::kPath) return settle_path(value);
  if (auto look_alike = look_alike_in(value)) return look_alike;
  value =
      setting.kind == Kind::kList ? with_commas(plain_words(value)) : std::string(unquoted(value));
  if (setting.kind == Kind::kWord || setting.kind == Kind::kList) return std::nullopt;
  if (setting.kind == Kind::kSwitch) return settle_switch(value);
  if (const auto count = parse_suffixed(value); count && setting.is_scaled)
    value = std::to_string(*count);
  return wrong_amount(setting, value);
}

std::optional<std::string> settle_path(std::string& path) {
  std::error_code ignored;
  if (std::filesystem::exists(std::filesystem::symlink_status(port::native_path(path), ignored)))
    return std::nullopt;
  path = std::string(unquoted(path));
  if (path.starts_with('~')) {
    const std::optional<std::string> home = port::variable("HOME");
    const bool own = home && (path.size() == 1 || path[1] == '/');
    return in_quotes(path) + " begins with ~, which a shell replaces only where a word begins: " +
           (own ? "write " + *home + path.substr(1) : "write the whole path");
  }
  if (names_variable(path))
    return in_quotes(path) + " names a variable that no shell has replaced: write the whole path";
  return std::nullopt;
}

std::optional<std::string> leads_nowhere(const std::string& directory) {
  std::error_code error;
  const auto target = std::filesystem::read_symlink(port::native_path(directory), error);
  if (error || std::filesystem::exists(port::native_path(directory), error)) return std::nullopt;
  return directory + " is a link to " + port::path_text(target) +
         ", which does not exist: make that directory, or mount the disk that has it";
}

}  // namespace cairn::tools
