// What several partitions of a cluster must agree on, and no longer do after one of them has begun
// anew: users and their rights, the window of history, quotas, and the branches of leases.
#pragma once

#include <optional>
#include <vector>

#include "cairn/kv/history.h"
#include "kv/command/policy.h"
#include "kv/command/quota_command.h"
#include "kv/offline/forced_group.h"

namespace cairn::kv {

class ClusterTables {
 public:
  /// Takes the newest that the groups know.
  [[nodiscard]] static Result<ClusterTables> read(const ForcedGroups& groups,
                                                  const PartitionMap& map);
  /// A new group gets all of it, and another one what it lacks.
  [[nodiscard]] Result<void> give_to(ForcedGroup& group, bool is_new) const;

 private:
  Policy policy_;
  std::optional<HistorySettings> history_;  // if somebody has chosen them
  /// Those without a {tag}, which every partition has. Nothing is known if no group has keys.
  std::optional<QuotaRecords> quotas_;
};

/// Returns the leases that live in this group for as long as their home says.
[[nodiscard]] Result<std::vector<LeaseId>> following_branches(const Engine& engine,
                                                              raft::GroupId group);
/// Ends each branch whose home lacks the lease, and tells the other homes of theirs.
[[nodiscard]] Result<void> reunite_leases(ForcedGroups& groups);

}  // namespace cairn::kv
