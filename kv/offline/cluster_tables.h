// The state that all partitions must agree on, and that a partition lacks after it has begun anew:
// users and their rights, the window of history, quotas, and the branches of leases.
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
  /// Collects the newest version of each that any of the groups has.
  [[nodiscard]] static Result<ClusterTables> read(const ForcedGroups& groups,
                                                  const PartitionMap& map);
  /// Gives a new group all of this state, and any other group what it lacks.
  [[nodiscard]] Result<void> give_to(ForcedGroup& group, bool is_new) const;

 private:
  Policy policy_;
  std::optional<HistorySettings> history_;  // if a request has chosen them
  /// The quotas without a {tag}, which every partition has. It is unset if no group has keys.
  std::optional<QuotaRecords> quotas_;
};

/// Returns the leases with a branch in this group that lives as long as its home.
[[nodiscard]] Result<std::vector<LeaseId>> following_branches(const Engine& engine,
                                                              raft::GroupId group);
/// Ends each branch whose home lacks the lease, and registers the other branches with their homes.
[[nodiscard]] Result<void> reunite_leases(ForcedGroups& groups);

}  // namespace cairn::kv
