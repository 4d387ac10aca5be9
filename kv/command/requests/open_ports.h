// The warnings about ports that refuse other machines until access control is on.
#pragma once

#include <string>
#include <vector>

#include "cairn/kv/options.h"

namespace cairn::kv {

/// Returns a warning for each port for clients that listens beyond loopback. There are none with
/// Options::insecure, or if every client must show a certificate.
[[nodiscard]] std::vector<std::string> open_port_warnings(const Options& options);

}  // namespace cairn::kv
