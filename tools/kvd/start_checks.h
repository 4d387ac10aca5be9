// What kvd checks before it opens the store. A member that joins its peers and then fails to bind a
// port would disturb them at each restart, so a start that is bound to fail is not tried.
#pragma once

#include <optional>
#include <string>

#include "cairn/kv/options.h"

namespace cairn::tools {

struct StartObstacle {
  std::string text;
  enum class Kind {
    kMayPass,    // A machine that boots gets its addresses, name servers and syslog in any order.
    kInUse,      // A later start may succeed.
    kForbidden,  // The settings or the process's rights must change.
  };
  Kind kind = Kind::kMayPass;
};

/// Returns the first obstacle. It blocks for a second at most for each host name.
[[nodiscard]] std::optional<StartObstacle> find_start_obstacle(const kv::Options& options);

}  // namespace cairn::tools
