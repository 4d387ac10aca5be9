// The warning about HTTP and etcd ports that anybody on the network may use.
#pragma once

#include <string>

#include "cairn/kv/options.h"

namespace cairn::kv {

/// Returns the warning to give while access control is off. It is empty if these ports are on
/// loopback or speak TLS, and with Options::insecure.
[[nodiscard]] std::string open_ports_warning(const Options& options);

}  // namespace cairn::kv
