// Sorts the files of a folder into histories. A store that was put back from a copy, and a clone,
// keep the id of their cluster, and revisions follow the clock. So only the contents of two files
// say whether they tell of the same past. kv/offline/README.md has the rules.
#pragma once

#include <string>
#include <vector>

#include "kv/offline/backup_folder.h"

namespace cairn::kv {

/// Whether a full backup that no change file names is read and compared. A restore needs that.
enum class UnnamedBackups { kCompare, kGuess };

/// Returns the histories, ordered by their ends. Each has the files that it shares with others too.
/// It fails if no file is a full backup.
[[nodiscard]] Result<std::vector<BackupHistory>> read_histories(
    wal::FileSystem& files, const std::string& dir,
    UnnamedBackups unnamed = UnnamedBackups::kCompare);

/// Returns the history of that name, or without a name the only one. The error lists them all.
[[nodiscard]] Result<BackupHistory> choose_history(std::vector<BackupHistory> histories,
                                                   const std::string& name);

/// Returns the name of a history that can stand for all at this revision, because those that have
/// begun by then have the same full backup and the same changes. It is empty if they have parted.
[[nodiscard]] std::string history_before_fork(wal::FileSystem& files,
                                              const std::vector<BackupHistory>& histories,
                                              Revision at);

/// Reads all files of all histories.
[[nodiscard]] Result<std::vector<BackupFolderReport>> verify_backup_histories(
    wal::FileSystem& files, const std::string& dir, const Progress& progress);

}  // namespace cairn::kv
