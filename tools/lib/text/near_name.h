// The name that a misspelt one was meant to be.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cairn::tools {

/// The name among `known` that is nearest, letter case, "-" and "_" aside; empty: none is near.
[[nodiscard]] std::string near_name(std::string_view name, const std::vector<std::string>& known);

/// "; did you mean NAME?", with `before` in front of the name, or nothing.
[[nodiscard]] std::string did_you_mean(std::string_view name, const std::vector<std::string>& known,
                                       std::string_view before = "");

}  // namespace cairn::tools
