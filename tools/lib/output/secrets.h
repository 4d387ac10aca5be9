// What keeps a program's secrets out of its messages (hazard A4).
#pragma once

#include <string>
#include <string_view>

namespace cairn::tools {

/// Replaces every token and every private key in PEM form by "[secret]". People paste them where a
/// file's name or another argument belongs, and errors quote arguments.
[[nodiscard]] std::string without_secrets(std::string_view text);

/// Returns the path of the systemd credential that has this name, if there is one, and else `name`.
[[nodiscard]] std::string credential_path(const std::string& name);

}  // namespace cairn::tools
