// Finds the token in the fields of a request. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "http/wire/host_policy.h"

namespace cairn::http {

/// Returns the token of an Authorization field. Any other scheme than Bearer has none: such a field
/// was meant for a proxy in front of the server.
[[nodiscard]] inline std::string_view bearer_token(std::string_view field) {
  constexpr std::string_view kScheme = "Bearer ";
  if (!equal_no_case(field.substr(0, kScheme.size()), kScheme)) return {};
  return field.substr(std::min(field.find_first_not_of(' ', kScheme.size()), field.size()));
}

/// Returns the value of the first cookie "cairn_token" in a Cookie field.
[[nodiscard]] inline std::string_view cookie_token(std::string_view field) {
  constexpr std::string_view kName = "cairn_token=";
  while (!field.empty()) {
    const std::size_t end = std::min(field.find(';'), field.size());
    if (field.starts_with(kName)) return field.substr(kName.size(), end - kName.size());
    field.remove_prefix(std::min(field.find_first_not_of("; ", end), field.size()));
  }
  return {};
}

}  // namespace cairn::http
