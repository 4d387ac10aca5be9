// CAIRN_* variables that were meant to set something and do not.
#pragma once

#include <string>
#include <vector>

namespace cairn::tools {

/// The environment of this process, as "NAME=VALUE".
[[nodiscard]] std::vector<std::string> process_variables();

/// A sentence for each CAIRN_* variable of `environment` that is not `known`, with the name that
/// was probably meant. Those that Kubernetes makes for a service called cairn do not count.
/// `only_near`: nor do those that resemble nothing known.
[[nodiscard]] std::vector<std::string> unread_variables(const std::vector<std::string>& environment,
                                                        const std::vector<std::string>& known,
                                                        bool only_near);

}  // namespace cairn::tools
