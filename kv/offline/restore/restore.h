// A new cluster out of a backup: one directory at a time, before its node is started for the first
// time.
#pragma once

#include "cairn/kv/restore.h"
#include "kv/cluster/identity/identity.h"
#include "kv/offline/backups/backup_file.h"
#include "kv/offline/restore/rewind.h"

namespace cairn::kv {

/// Checks the whole backup first, then writes. The members' directories are made one by one, each
/// by a call of its own, with nothing but the backup and the options in common: what must be equal
/// in all of them is a function of these. New cluster id and incarnations; items keep their
/// revisions; sessions and idempotency records come along.
/// The directory is a data directory only once all is durable; a restore that failed or was cut off
/// leaves one that no node starts from.
/// Errors: kConfiguration, kLocked, kCorrupt, kNewerFormat, kIo.
[[nodiscard]] Result<Restored> restore_backup(wal::FileSystem& files, const RestoreOptions& options,
                                              const Random64& random, const Progress& progress);
/// The same of a backup that is open, whatever RestoreOptions::backup says. It is read twice.
/// With `later` it is rolled forward, and RestoreOptions::at must be 0.
[[nodiscard]] Result<Restored> restore_backup(wal::FileSystem& files, const BackupFile& backup,
                                              const RestoreOptions& options, const Random64& random,
                                              const Progress& progress,
                                              const LaterChanges* later = nullptr);

}  // namespace cairn::kv
