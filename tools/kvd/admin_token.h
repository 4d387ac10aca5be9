// --admin-token-to: whoever may start a node gets an administrator's token without the network.
#pragma once

#include <optional>
#include <string>

#include "cairn/kv/store.h"

namespace cairn::tools {

/// Turns access control on and writes a new token of the user "admin" to the file, if that is
/// missing or empty, or if access control has never been on. The file is private, and is never seen
/// half written. Returns what the operator should be told, if anything.
[[nodiscard]] kv::Result<std::optional<kv::LogLine>> issue_admin_token(kv::Store& store,
                                                                       const std::string& file);

}  // namespace cairn::tools
