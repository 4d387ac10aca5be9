// The search for secrets in the files that a test program removes.
#pragma once

#include <string>
#include <vector>

namespace cairn {

/// Returns a line for each file that held a secret. What no test takes fails the program at its
/// end.
[[nodiscard]] std::vector<std::string> take_secrets_of_removed_files();

}  // namespace cairn
