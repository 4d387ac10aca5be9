// --admin-token-to: whoever may start a node gets an administrator's token without the network.
#pragma once

#include <string>

#include "cairn/kv/store.h"

namespace cairn::tools {

/// Unless the file exists, turns access control on and writes a new token of the user "admin" to
/// it. Returns whether it did. The file is private, and is never seen half written.
[[nodiscard]] kv::Result<bool> issue_admin_token(kv::Store& store, const std::string& file);

}  // namespace cairn::tools
