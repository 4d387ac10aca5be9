// Sorts the files of a backup folder into timelines, which the names here call histories.
//
// A clone, or a store that was put back from a copy, keeps its cluster id, and its revisions follow
// the clock like the original's. So the names of its files fit among the original's, and a restore
// that went by names would produce a state that never existed. Only the contents tell the timelines
// apart. kv/offline/README.md has the rules.
#pragma once

#include <string>
#include <vector>

#include "kv/offline/backups/backup_folder.h"

namespace cairn::kv {

/// Whether a full backup that no change file names is read and compared. A restore needs that.
enum class UnnamedBackups { kCompare, kGuess };

/// Returns the timelines, ordered by their ends. Each has the files that it shares with others too.
/// It fails if no file is a full backup.
[[nodiscard]] Result<std::vector<BackupHistory>> read_histories(
    wal::FileSystem& files, const std::string& dir,
    UnnamedBackups unnamed = UnnamedBackups::kCompare);

/// Returns the timeline of that name, or without a name the only one. The error lists them all.
[[nodiscard]] Result<BackupHistory> choose_history(std::vector<BackupHistory> histories,
                                                   const std::string& name);

/// Returns the name of a timeline that can stand for all at this revision, because those that have
/// begun by then have the same full backup and the same changes. It is empty if they have parted.
[[nodiscard]] std::string history_before_fork(wal::FileSystem& files,
                                              const std::vector<BackupHistory>& histories,
                                              Revision at);

/// Reads all files of all timelines.
[[nodiscard]] Result<std::vector<BackupFolderReport>> verify_backup_histories(
    wal::FileSystem& files, const std::string& dir, const Progress& progress);

}  // namespace cairn::kv
