// --token and --token-file, with which kvctl and kvbench say who asks.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "tools/lib/client/http_message.h"
#include "tools/lib/settings/settings.h"

namespace cairn::tools {

[[nodiscard]] std::vector<Setting> token_flags();
/// Takes the token from a flag, else from a variable, else from the systemd credential
/// "cairn-token"; it stays empty if there is none. Returns what is wrong, without quoting a token.
[[nodiscard]] std::optional<std::string> read_token(const Settings& settings, std::string& token);
/// Returns a function for Endpoint::reread_token, or none unless the token is from a regular file.
[[nodiscard]] std::function<std::string()> token_rereader(const Settings& settings);
/// Makes the endpoint's requests show the token. The first time that one would cross a network in
/// the clear, it says so on stderr.
void entrust(Endpoint& endpoint, const std::string& token);

}  // namespace cairn::tools
