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
[[nodiscard]] inline bool asks_for_tls(const net::TlsFiles& files) {
  return !files.ca.empty() || !files.cert.empty();
}
/// Gives the https:// endpoints their TLS context. With a CA or a certificate, nothing may leave
/// the machine in clear text: there a bare endpoint means https://, and http:// is refused. Returns
/// what is wrong with the endpoints or the files, if anything.
[[nodiscard]] std::optional<std::string> secure_endpoints(const Settings& settings,
                                                          std::vector<Endpoint>& endpoints);

}  // namespace cairn::tools
