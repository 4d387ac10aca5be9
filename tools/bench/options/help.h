// kvbench's words about itself.
#pragma once

#include <string>
#include <vector>

#include "tools/lib/settings/settings.h"

namespace cairn::tools::bench {

[[nodiscard]] std::string help_text();
/// Returns the error about the arguments, or better advice if they are written for wrk, ab or hey.
[[nodiscard]] std::string with_advice_on_words(std::string error, const Settings& settings,
                                               const std::vector<std::string>& arguments);

}  // namespace cairn::tools::bench
