// Which directory kvd uses in a container.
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

}  // namespace cairn::tools
