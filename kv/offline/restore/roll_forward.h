// Point-in-time restore from a folder. It chooses a timeline, restores its newest full backup at or
// before the revision that the user asks for, and applies the change files from there up to that
// revision.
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
