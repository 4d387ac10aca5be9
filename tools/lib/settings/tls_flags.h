// --ca, --cert and --key, with which kvctl and kvbench reach https:// endpoints.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "net/tls/tls_context.h"
#include "tools/lib/client/http_message.h"
#include "tools/lib/settings/settings.h"

namespace cairn::tools {

[[nodiscard]] std::vector<Setting> tls_flags();
/// Returns the files that they name.
[[nodiscard]] net::TlsFiles tls_files(const Settings& settings);
/// Gives the https:// endpoints their TLS context. Returns what is wrong with the files, if any.
[[nodiscard]] std::optional<std::string> secure_endpoints(const Settings& settings,
                                                          std::vector<Endpoint>& endpoints);

}  // namespace cairn::tools
