// The flags of kvctl import that say how a running etcd is reached.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/lib/settings/settings.h"
#include "tools/transfer/etcd_import.h"

namespace cairn::tools::ctl {

/// Returns `own` followed by --follow and the --source-… flags.
[[nodiscard]] std::vector<Setting> with_etcd_source_flags(std::vector<Setting> own);

/// Fills `access` if the source is etcd://… or etcds://…. Returns what is wrong, if anything.
[[nodiscard]] std::optional<std::string> read_etcd_source(
    const Settings& settings, const std::string& source,
    std::optional<transfer::EtcdAccess>& access);

/// From now on the first SIGINT or SIGTERM only makes stop_was_asked() true.
void catch_first_stop_signal();
[[nodiscard]] bool stop_was_asked();

}  // namespace cairn::tools::ctl
