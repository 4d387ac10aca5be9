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

/// A change file's header names full backups of its own timeline, by their date or id. This says
/// what to do with a backup that no header names, so that its timeline is not known. kCompare reads
/// it and compares it with the changes, as a restore must. kGuess saves that time, and places it by
/// its revision alone.
enum class UnnamedBackups { kCompare, kGuess };

/// Returns the timelines of the folder, ordered by their last revisions. A file from before a fork
/// is listed in every timeline that shares it. It fails if no file is a full backup.
[[nodiscard]] Result<std::vector<BackupHistory>> read_histories(
    wal::FileSystem& files, const std::string& dir,
    UnnamedBackups unnamed = UnnamedBackups::kCompare);

/// Returns the timeline of that name, or without a name the only one. The error lists them all.
[[nodiscard]] Result<BackupHistory> choose_history(std::vector<BackupHistory> histories,
                                                   const std::string& name);

/// A restore to a revision before the timelines fork need not ask the user to choose one. This
/// returns the name of a timeline to use if all that have begun by `at` have the same full backup
/// and the same changes up to there. Otherwise it returns an empty string.
[[nodiscard]] std::string history_before_fork(wal::FileSystem& files,
                                              const std::vector<BackupHistory>& histories,
                                              Revision at);

/// Reads and checks every file of the folder, and returns a report for each timeline.
[[nodiscard]] Result<std::vector<BackupFolderReport>> verify_backup_histories(
    wal::FileSystem& files, const std::string& dir, const Progress& progress);

}  // namespace cairn::kv
