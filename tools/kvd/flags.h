// Turns a table of options (kv/command/types/option_table.h) into flags, and the flags' values into
// its fields.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "kv/command/types/option_table.h"
#include "tools/lib/settings/settings.h"

namespace cairn::tools {

/// Returns a setting for each row that has a flag. The fields' present values are the defaults.
[[nodiscard]] std::vector<Setting> settings_of(const kv::OptionTable& table);

/// Writes the fields of those rows. An error names where the bad value came from.
[[nodiscard]] std::optional<std::string> write_fields(const Settings& settings,
                                                      const kv::OptionTable& table);

}  // namespace cairn::tools
