// One value of a setting: from what was typed to what the program reads, or to why not.
#pragma once

#include <optional>
#include <string>

#include "tools/lib/settings/settings.h"

namespace cairn::tools {

/// Brings the value into the setting's own form. An answer is what is wrong with it.
[[nodiscard]] std::optional<std::string> settle_value(const Setting& setting, std::string& value);

/// For the name of a file or directory. One that exists is taken as it is; otherwise blanks and
/// quotes around it go, as an environment file leaves them. An answer names what only a shell would
/// have replaced: "~" or "$NAME" at a place where it did not.
[[nodiscard]] std::optional<std::string> settle_path(std::string& path);

/// What is wrong with a directory that is a link to nowhere; nothing for any other path.
[[nodiscard]] std::optional<std::string> leads_nowhere(const std::string& directory);

}  // namespace cairn::tools
