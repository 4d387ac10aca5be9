// Which directory kvd uses in a container, and whether it may create its directory.
#pragma once

#include <optional>
#include <string>

#include "tools/lib/settings/settings.h"

namespace cairn::tools {

/// An image sets this variable. Unlike CAIRN_DATA_DIR, it gives way to a settings file.
inline constexpr const char* kFallbackDataDir = "CAIRN_FALLBACK_DATA_DIR";

/// Makes the fallback the data directory if none is given. It also replaces a file's directory if
/// it holds a store already, which a new image must not leave behind, and then returns a warning.
[[nodiscard]] std::optional<std::string> apply_fallback_data_dir(Settings& settings);

/// Returns why kvd must not start if the data directory's parent is missing, since its volume may
/// not be mounted. Only the flag or the variable lifts that: --print-config writes
/// `create_if_missing = true` into every file.
[[nodiscard]] std::optional<std::string> missing_parent(const Settings& settings);

}  // namespace cairn::tools
