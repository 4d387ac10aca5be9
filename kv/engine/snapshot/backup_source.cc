#include "kv/engine/snapshot/backup_source.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "kv/command/codec/config_records.h"
#include "kv/engine/core/cut_point.h"
#include "kv/engine/core/keyspace.h"
#include "kv/engine/core/ownership.h"
#include "kv/engine/snapshot/snapshot.h"

namespace cairn::kv {
namespace {

/// A restored cluster must not take these records to describe backups of its own.
bool is_status_of_backups(std::string_view key) {
  return key.starts_with(char{kConfigTable}) &&
         (key.substr(1) == kBackupStatusKey || key.substr(1) == kChangeBackupKey);
}

}  // namespace

EngineResult<std::unique_ptr<SnapshotSource>> take_backup_source(const Database& database,
                                                                 std::uint64_t cluster,
                                                                 raft::GroupId group,
                                                                 const CutPoint* cut) {
  // Take a database snapshot before asking `cut` for the one at the backup's revision. If `cut` has
  // none yet, the group had not gone beyond that revision when our snapshot was taken.
  Moment moment = database.moment();
  if (Moment passed = cut != nullptr ? cut->moment() : nullptr) moment = std::move(passed);
  EngineResult<GroupRecord> record = read_group(database, moment, group);
  if (!record) return record.error();
  if (cut != nullptr && record->last_revision > cut->revision()) return EngineError::kSuperseded;
  // A group that owns only some keys needs a CutPoint, so that all groups in the backup agree on
  // who owns each key.
  const EngineResult<OwnershipPtr> ownership = read_ownership(database, moment, group, *record);
  if (!ownership) return ownership.error();
  if (cut == nullptr && *ownership && !(*ownership)->owned.is_everything())
    return EngineError::kSuperseded;
  record->level = backup_level_at(record->level);
  return GroupSnapshot::at(database, moment, cluster, group, *record, is_status_of_backups);
}

}  // namespace cairn::kv
