// The flags that kvbench takes as wrk and YCSB do: by one letter, and any number of times. Settings
// keeps only one value of a flag, and a header may have commas, so these are read before it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/lib/settings/settings.h"

namespace cairn::tools::bench {

struct RepeatedFlags {
  std::vector<std::string> headers;         // -H, --header
  std::vector<std::string> property_files;  // -P, --properties
  std::vector<std::string> properties;      // -p
};

/// Moves them out of the arguments. `settings` tells which words are the values of other flags.
[[nodiscard]] std::optional<std::string> take_repeated_flags(const Settings& settings,
                                                             std::vector<std::string>& arguments,
                                                             RepeatedFlags& flags);

}  // namespace cairn::tools::bench
