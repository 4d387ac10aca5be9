// Makes the groups that survive a recovery match the partition map. A partition without a replica
// is recreated, empty or from a backup. Keys in the wrong group are handed over. Each step starts
// from the groups' current state, so the repair can be repeated after a crash.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kv/offline/backups/backup_file.h"
#include "kv/offline/recover/forced_group.h"
#include "kv/offline/recover/key_owners.h"
#include "kv/offline/recover/recover.h"
#include "kv/offline/recover/survivor.h"
#include "kv/offline/restore/restored_locks.h"

namespace cairn::kv {

/// Reports the keys, transactions and leases that the partitions have lost. It changes nothing.
[[nodiscard]] Result<RecoveryLosses> survey_losses(const ClusterRecord& record,
                                                   const GroupHomes& homes);

/// A backup that has been checked, with what a repair must know of it beforehand.
struct FillingBackup {
  BackupFile file;
  BackupSummary summary;
  PartitionMap map;
  LockCensus census;

  [[nodiscard]] static Result<FillingBackup> open(wal::FileSystem& files, const std::string& path);
  /// Fails if the users would come from this backup, and the options say nothing of its tokens.
  [[nodiscard]] Result<void> check_access_tokens(const GroupHomes& homes,
                                                 const RecoveryOptions& options) const;
};

/// What the look at the directories has found, for the run that changes them.
struct RepairPlan {
  bool is_needed = false;
  bool makes_tokens_stale = false;  // That runs the repair too, even if it is not needed otherwise.
  RecoveryLosses losses;
  std::optional<FillingBackup> backup;
  std::set<raft::GroupId> outdated;  // The backup has a newer state of these than any survivor.
  RefusedDirectory refused;
};

/// Makes the groups match the partition map, and stores the resulting map in `record`. Keys that no
/// group has come from `backup`, or are given up if that is null. `term` must be above every term
/// that the survivors know. All fencing tokens become stale.
[[nodiscard]] Result<void> repair_partitions(
    const std::vector<std::unique_ptr<Survivor>>& survivors, GroupHomes homes,
    const FillingBackup* backup, raft::Term term, bool drops_access_tokens, ClusterRecord& record);

/// Returns an error that names the partitions with lost keys, and the operator's options.
[[nodiscard]] Error refusal_of_loss(const RecoveryLosses& losses);

}  // namespace cairn::kv
