// What kvd checks before it opens the store. Each opening uses up one of the starts that a member
// may make without meeting its peers, so one that is bound to fail is not tried.
#pragma once

#include <optional>
#include <string>

#include "cairn/kv/options.h"

namespace cairn::tools {

struct StartObstacle {
  std::string text;
  /// A machine that boots gets its addresses, its name servers and syslog in any order.
  bool may_pass = true;
};

/// Returns the first obstacle. It blocks for a second at most for each host name.
[[nodiscard]] std::optional<StartObstacle> find_start_obstacle(const kv::Options& options);

}  // namespace cairn::tools
