// kvd takes none of etcd's settings. Whoever gives it one is told Cairn's setting for it.
#pragma once

#include <string>
#include <vector>

#include "cairn/kv/options.h"
#include "tools/lib/settings/settings.h"

namespace cairn::tools {

/// `error` is why `settings` could not be loaded from `arguments`. Returns it with advice, if the
/// cause is a command, a flag or a settings file of etcd.
[[nodiscard]] std::string with_etcd_hints(std::string error, const Settings& settings,
                                          const std::vector<std::string>& arguments);
/// Returns a warning if the data directory is etcd's, and with --etcd one for each of etcd's
/// variables. `environment` has entries "NAME=VALUE". No warning repeats a value.
[[nodiscard]] std::vector<std::string> etcd_warnings(const kv::Options& store,
                                                     const std::vector<std::string>& environment);

}  // namespace cairn::tools
