// --header: further fields of each request. A value may be a secret, so no message repeats one.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tools/lib/client/http_message.h"

namespace cairn::tools::bench {

using Headers = std::vector<std::pair<std::string, std::string>>;

/// Reads lines of the form "Name: value".
[[nodiscard]] std::optional<std::string> read_headers(const std::vector<std::string>& lines,
                                                      Headers& headers);
/// Host replaces the endpoint's address in requests, and Authorization replaces its token.
void add_headers(const Headers& headers, Endpoint& endpoint);

}  // namespace cairn::tools::bench
