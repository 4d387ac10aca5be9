#include "kv/node/node_parts.h"

#include <string>
#include <utility>
#include <vector>

namespace cairn::kv {

NodeParts::NodeParts(const NodeSeams& seams, Options options, Joining::Events joined)
    : LeaseParts(seams, std::move(options)) {
  static_assert(sizeof(NodeParts) == sizeof(LeaseParts), "a new part belongs in one of the groups");
  joining.connect(std::move(joined));
  storage.connect({
      .applied =
          [this](const std::vector<ApplyResult>& results) {
            driver.entries_applied(results);
            lock_waiters.look(results);
            watches.applied(results);
          },
      .before_commit = [this] { driver.commit_written(); },
      .database_damaged = [this] { damage.database_failed(); },
      .log_damaged = [this](const std::string& where) { damage.found(where, true); },
  });
}

}  // namespace cairn::kv
