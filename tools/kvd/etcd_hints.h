// kvd takes none of etcd's settings. Whoever gives it one is told Cairn's setting for it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cairn/kv/options.h"
#include "tools/kvd/kvd.h"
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
/// With --etcd, returns an error if etcd's variables ask for TLS, certificates or a password, and
/// Cairn's setting for that is not given. It repeats no value.
[[nodiscard]] std::optional<std::string> unmet_etcd_protection(
    const KvdOptions& options, const std::vector<std::string>& environment);

}  // namespace cairn::tools
