// Checks and prepares the data directory that a restore fills. A marker in it, the empty folder
// kUnfinishedRestore, keeps a node from starting there until the restore has finished. The
// directory may hold backups, because the usual `backup_dir` lies inside it, and those are never
// touched.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "cairn/kv/restore.h"
#include "wal/file_system.h"

namespace cairn::kv {

/// Fails with kConfiguration if the directory has more than backups and an unfinished restore.
[[nodiscard]] Result<void> check_restore_target(wal::FileSystem& files,
                                                const RestoreOptions& options);
/// Runs `restore` with the directory marked as unfinished from the start. Checking a backup takes
/// long, and a node must not start on the empty directory meanwhile. If the restore is refused
/// before it writes, the directory is left as it was.
[[nodiscard]] Result<Restored> with_target_marked(wal::FileSystem& files,
                                                  const RestoreOptions& options,
                                                  const std::function<Result<Restored>()>& restore);
/// Makes and locks the directory, marks it as unfinished, and clears an earlier attempt away.
[[nodiscard]] Result<std::unique_ptr<wal::FileLock>> claim_restore_target(
    wal::FileSystem& files, const RestoreOptions& options);
/// Removes the marker of the unfinished restore, so that a node may start on the directory.
[[nodiscard]] Result<void> finish_restore_target(wal::FileSystem& files, const std::string& dir);

}  // namespace cairn::kv
