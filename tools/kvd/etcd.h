// What --etcd adds to kvd.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "http/etcd/server.h"
#include "tools/lib/settings/settings.h"

namespace cairn::tools {

/// Returns the settings with the defaults that --etcd changes.
[[nodiscard]] Settings with_etcd_defaults(Settings settings);
/// Returns them as they are printed. History is the cluster's, and --etcd raises it there.
[[nodiscard]] Settings with_etcd_history(Settings settings);
/// Gives the store the defaults that etcd's clients need, or says why they cannot be served.
[[nodiscard]] std::optional<std::string> fit_to_etcd(const Settings& settings, kv::Options& store);
/// Returns null without --etcd. It adds the server's metrics to those of `http`.
[[nodiscard]] kv::Result<std::unique_ptr<http::etcd::Server>> start_etcd(kv::Store& store,
                                                                         http::ServerOptions& http);

}  // namespace cairn::tools
