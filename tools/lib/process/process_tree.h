// The processes below this one, as /proc shows them.
#pragma once

#include <sys/types.h>

#include <vector>

namespace cairn::tools {

/// Returns the living children of this process, their children and so on, parents first. Those in
/// `spared` and all below them are left out.
[[nodiscard]] std::vector<pid_t> own_descendants(const std::vector<pid_t>& spared = {});

}  // namespace cairn::tools
