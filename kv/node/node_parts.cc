#include "kv/node/node_parts.h"

#include <string>
#include <utility>
#include <vector>

namespace cairn::kv {

NodeParts::NodeParts(const NodeSeams& seams, Options options, Joining::Events joined)
    : ReshardingParts(seams, std::move(options)) {
  static_assert(sizeof(NodeParts) == sizeof(ReshardingParts),
                "a new part belongs in one of the groups");
  joining.connect(std::move(joined));
  storage.connect({
      .applied =
          [this](const std::vector<ApplyResult>& results) {
            driver.entries_applied(results);
            if (routes.groups() > 1 && !life.ended()) transactions_moved(results);
            lock_waiters.look(results);
            watches.applied(results);
          },
      .before_commit = [this] { driver.commit_written(); },
      .database_damaged = [this] { damage.database_failed(); },
      .log_damaged = [this](const std::string& where) { damage.found(where, true); },
  });
}

void NodeParts::transactions_moved(const std::vector<ApplyResult>& results) {
  resolver.applied(results);
  conflicts.applied(results);
  raft::GroupId last = kMetadataGroup;
  for (const ApplyResult& result : results)
    if (std::exchange(last, result.group) != result.group) reads.writers().look(result.group);
}

}  // namespace cairn::kv
