// Shell completion, as far as the programs share it.
#pragma once

#include <string>

namespace cairn::tools {

/// For zsh, from what completes in bash: `bash` defines _PROGRAM and registers it with `complete`.
/// The script works as a file named _PROGRAM in zsh's fpath, and when it is sourced.
[[nodiscard]] std::string zsh_completion(const std::string& program, const std::string& bash);

}  // namespace cairn::tools
