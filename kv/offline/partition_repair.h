// Makes the surviving groups of a recovery fit the partition map. A partition without a replica
// begins anew, empty or as a backup has it. Keys that lie in another group than the map says are
// handed over. Each step looks at what the groups have, so all of it can be repeated after a crash.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kv/offline/backup_file.h"
#include "kv/offline/forced_group.h"
#include "kv/offline/key_owners.h"
#include "kv/offline/recover.h"
#include "kv/offline/restored_locks.h"
#include "kv/offline/survivor.h"

namespace cairn::kv {

/// The survivor with the best log of each partition's group. Its engine has applied the whole log.
using GroupHomes = std::map<raft::GroupId, Survivor*>;

/// Says what the partitions lack. It changes nothing.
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

/// Keys that no group has come from `backup`, or are given up if that is null. `term` is above
/// every term that the survivors know. Afterwards the record has the map that the groups agree
/// with.
[[nodiscard]] Result<void> repair_partitions(
    const std::vector<std::unique_ptr<Survivor>>& survivors, GroupHomes homes,
    const FillingBackup* backup, raft::Term term, ClusterRecord& record);

/// Names the partitions that lack keys, and the ways to go on.
[[nodiscard]] Error refusal_of_loss(const RecoveryLosses& losses);

}  // namespace cairn::kv
