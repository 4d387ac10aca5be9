// Warnings about valid settings that will not do what they say.
#pragma once

#include <string>
#include <vector>

#include "cairn/kv/store.h"
#include "tools/lib/settings/settings.h"

namespace cairn::tools {

/// Names the settings that a variable overrides, that lack the switch on which they depend, or that
/// another setting limits.
[[nodiscard]] std::vector<std::string> setting_warnings(const Settings& settings);

/// Names the settings that the cluster's state leaves without effect. The store must be ready.
[[nodiscard]] std::vector<std::string> warnings_in_cluster(const Settings& settings,
                                                           kv::Store& store);

}  // namespace cairn::tools
