// Makers of the settings that are only flags, and so are in no file and no variable.
// variable.
#pragma once

#include <cstdint>
#include <string>

#include "tools/lib/settings/settings.h"

namespace cairn::tools {

inline constexpr std::uint64_t kFlagHourMs = 3'600'000;
inline constexpr std::uint64_t kFlagDayMs = 24 * kFlagHourMs;

[[nodiscard]] inline Setting text_flag(const char* name, const char* argument, const char* help,
                                       Setting::Kind kind = Setting::Kind::kText) {
  return {.name = name, .kind = kind, .argument = argument, .help = help, .flag_only = true};
}

[[nodiscard]] inline Setting switch_flag(const char* name, const char* help) {
  return text_flag(name, "", help, Setting::Kind::kSwitch);
}

[[nodiscard]] inline Setting path_flag(const char* name, const char* argument, const char* help) {
  return text_flag(name, argument, help, Setting::Kind::kPath);
}

[[nodiscard]] inline Setting word_flag(const char* name, const char* argument,
                                       const std::string& fallback, const char* help) {
  Setting flag = text_flag(name, argument, help, Setting::Kind::kWord);
  flag.fallback = fallback;
  return flag;
}

[[nodiscard]] inline Setting number_flag(const char* name, const char* argument,
                                         const std::string& fallback, const char* help,
                                         std::uint64_t min = 0, std::uint64_t max = UINT64_MAX) {
  Setting flag = word_flag(name, argument, fallback, help);
  flag.kind = Setting::Kind::kNumber;
  flag.min = min;
  flag.max = max;
  return flag;
}

[[nodiscard]] inline Setting time_flag(const char* name, const std::string& fallback,
                                       const char* help, std::uint64_t min_ms = 0,
                                       std::uint64_t max_ms = UINT64_MAX) {
  Setting flag = number_flag(name, "TIME", fallback, help, min_ms, max_ms);
  flag.kind = Setting::Kind::kDuration;
  return flag;
}

}  // namespace cairn::tools
