// The state that all partitions must agree on, and that a recreated partition lacks: users and
// their rights, the history window, quotas, and the per-partition records (branches) of leases.
#pragma once

#include <optional>
#include <vector>

#include "cairn/kv/history.h"
#include "kv/command/codec/policy.h"
#include "kv/command/codec/quota_command.h"
#include "kv/engine/core/keyspace.h"
#include "kv/offline/recover/forced_group.h"

namespace cairn::kv {

class ClusterTables {
 public:
  /// Reads the newest access policy, history settings and quotas that any of the groups has.
  [[nodiscard]] static Result<ClusterTables> read(const ForcedGroups& groups,
                                                  const PartitionMap& map);
  /// Reads the policy again, since a group that was filled from a backup may have a newer one.
  [[nodiscard]] Result<void> take_newer_policy(const ForcedGroups& groups);
  void drop_access_tokens();
  /// Writes the policy, history settings and quotas to a group: all if `is_new`, or what it lacks.
  [[nodiscard]] Result<void> give_to(ForcedGroup& group, bool is_new) const;

 private:
  Policy policy_;
  std::optional<HistorySettings> history_;  // empty unless a request has set them
  /// The quotas without a {tag}, which every partition has. It is unset if no group has keys.
  std::optional<QuotaRecords> quotas_;
};

[[nodiscard]] Result<Engine::Records> records_in(const Engine& engine, raft::GroupId group,
                                                 Space space);
/// Returns the leases whose record in this group lasts until the granting partition ends it.
[[nodiscard]] Result<std::vector<LeaseId>> following_branches(const Engine& engine,
                                                              raft::GroupId group);
/// Reconciles each partition's lease records with the partition that granted the lease: ends a
/// record if the lease is gone there, and otherwise registers the record there.
[[nodiscard]] Result<void> reunite_leases(ForcedGroups& groups);

}  // namespace cairn::kv
