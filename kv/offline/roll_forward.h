// Restores a folder of backups: a full backup, and over it the change files up to a revision.
#pragma once

#include "cairn/kv/restore.h"
#include "kv/cluster/identity/identity.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// Like restore_backup(), where RestoreOptions::backup names a folder. Every file that it uses is
/// checked before anything is written.
[[nodiscard]] Result<Restored> restore_folder(wal::FileSystem& files, const RestoreOptions& options,
                                              const Random64& random, const Progress& progress);

}  // namespace cairn::kv
