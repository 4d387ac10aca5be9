// CAIRN_* variables that were meant to set something and do not, or that must not.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cairn::tools {

/// The environment of this process, as "NAME=VALUE".
[[nodiscard]] std::vector<std::string> process_variables();

/// Says whether Kubernetes has made the variable for a service: CAIRN_SERVICE_HOST=10.0.0.1,
/// CAIRN_PORT=tcp://10.0.0.1:8001 or CAIRN_PORT_8001_TCP_PORT=8001.
[[nodiscard]] bool made_by_kubernetes(std::string_view name, std::string_view value);

/// Says whether the variable belongs to one deployment: it names a settings file, a path, an
/// address, an identity, a credential or a command, or depends on one. A node that is started for a
/// trial must not inherit it. tools/demos/variables.py and the quickstart have the same list.
[[nodiscard]] bool is_deployment_variable(std::string_view name);

/// A sentence for each CAIRN_* variable of `environment` that is not `known`, with the name that
/// was probably meant. Those that Kubernetes makes for a service called cairn do not count.
/// `only_near`: nor do those that resemble nothing known.
[[nodiscard]] std::vector<std::string> unread_variables(const std::vector<std::string>& environment,
                                                        const std::vector<std::string>& known,
                                                        bool only_near);

}  // namespace cairn::tools
