// The warning for a flag that is given again with another value. It is inline, so that a program
// with a parser of its own need not link the settings.
#pragma once

#include <string>

namespace cairn::tools {

/// It names neither value, because one may be a secret.
[[nodiscard]] inline std::string repeated_flag_warning(const std::string& flag) {
  return flag + " is given more than once, and only its last value counts";
}

}  // namespace cairn::tools
