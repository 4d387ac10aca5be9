// Makes the groups that survive a recovery match the partition map. A partition without a replica
// is recreated, empty or from a backup. Keys in the wrong group are handed over. Each step starts
// from the groups' current state, so the repair can be repeated after a crash.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kv/offline/backups/backup_file.h"
#include "kv/offline/recover/forced_group.h"
#include "kv/offline/recover/key_owners.h"
#include "kv/offline/recover/recover.h"
#include "kv/offline/recover/survivor.h"
#include "kv/offline/restore/restored_locks.h"

namespace cairn::kv {

/// The survivor with the best log of each partition's group. Its engine has applied the whole log.
using GroupHomes = std::map<raft::GroupId, Survivor*>;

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
};

/// Makes the groups match the partition map, and stores the resulting map in `record`. Keys that no
/// group has come from `backup`, or are given up if that is null. `term` must be above every term
/// that the survivors know.
[[nodiscard]] Result<void> repair_partitions(
    const std::vector<std::unique_ptr<Survivor>>& survivors, GroupHomes homes,
    const FillingBackup* backup, raft::Term term, ClusterRecord& record);

/// Returns an error that names the partitions with lost keys, and the operator's options.
[[nodiscard]] Error refusal_of_loss(const RecoveryLosses& losses);

}  // namespace cairn::kv
