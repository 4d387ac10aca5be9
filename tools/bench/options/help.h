// kvbench's words about itself.
#pragma once

#include <string>

namespace cairn::tools::bench {

[[nodiscard]] std::string help_text();

}  // namespace cairn::tools::bench
