// The catalogue of a folder of backups: it lists the full backups and change files by their
// headers, and works out which revisions they can restore and where the holes are.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cairn/kv/restore.h"
#include "kv/offline/backups/change_file.h"

namespace cairn::kv {

/// The advice that is appended to a message about a hole. A node that restarts while shipping is
/// failing may never ship the files that it has saved, so they may still be in its directory.
inline constexpr const char* kAdviceOnHoles =
    "; the nodes may still have those files: copy each node's backup_dir into the folder";

struct FullBackup {
  std::string path{};
  std::uint64_t bytes = 0, cluster = 0, date_ms = 0;
  Revision revision = 0;
  bool is_one_revision = true;  // False if each partition was read at a revision of its own.
  std::uint64_t id = 0;
  std::string warning{};  // a doubt about the backup's timeline, shown if changes are applied
};
/// Returns a full backup's cluster, date and revision. It reads only the beginning of the file, and
/// so does not verify it.
[[nodiscard]] Result<FullBackup> read_backup_head(wal::FileSystem& files, const std::string& path);

struct ChangeFile {
  std::string path{};
  std::uint64_t bytes = 0;
  ChangeHeader header{};
};

struct UnreadableFile {
  std::string name{};
  Error why;
  bool is_empty = false;
};

/// The files of one timeline. backup_histories.h sorts a folder's files into these.
struct BackupHistory {
  std::uint64_t cluster = 0;
  std::vector<FullBackup> backups{};         // sorted by revision
  std::vector<ChangeFile> changes{};         // sorted by the revision at which they begin
  std::vector<UnreadableFile> unreadable{};  // Damaged files. They may be of any timeline.
  std::vector<std::string> notes{};
  Revision highest = 0;  // the highest revision in any file whose header can be read
  std::string name{};
  std::string example{};  // the name of a file that no other timeline shares
  /// The revisions that only this timeline has: from where it forks from the others to the end of
  /// its last file that they do not share.
  RevisionSpan own{};

  /// Returns a change file that has the changes directly after the revision, or null.
  [[nodiscard]] const ChangeFile* file_after(Revision revision) const;
  /// Returns the change files that follow the backup `from` without a hole, up to the first that
  /// reaches the revision `target`.
  [[nodiscard]] std::vector<ChangeFile> chain(const FullBackup& from, Revision target) const;
  /// Moves a file that has turned out to be damaged to `unreadable`.
  void set_aside(const std::string& path, Error why);
};

/// Reads the headers of all files in the folder, and returns one BackupHistory for each cluster id.
/// That may still mix several timelines, which read_histories() separates. It fails if no file is a
/// full backup.
[[nodiscard]] Result<std::vector<BackupHistory>> read_files_by_cluster(wal::FileSystem& files,
                                                                       const std::string& dir);

[[nodiscard]] bool has_backup_suffix(std::string_view name);
/// Returns cairn-CLUSTER-TIME.cairn. The names of a cluster sort by their time.
[[nodiscard]] std::string full_backup_name(std::uint64_t cluster, std::uint64_t date_ms);
[[nodiscard]] bool is_full_backup_name(std::string_view name, std::uint64_t cluster);

/// A revision holds the time at which its leader stamped it. This returns that time, as a text such
/// as "2026-12-20T10:00:00.000Z".
[[nodiscard]] std::string revision_time_text(Revision revision);
/// Returns a text such as "2026-12-20T10:00:00.000Z (revision 123)".
[[nodiscard]] std::string dated_revision_text(Revision revision);

/// Tells a folder of backups from a node's data directory, and from a file.
[[nodiscard]] bool is_backup_folder(wal::FileSystem& files, const std::string& path);
/// Reads all files of the timeline in full, and reports which are damaged, which spans of revisions
/// can be restored, and where the holes are.
[[nodiscard]] BackupFolderReport verify_history(wal::FileSystem& files, const BackupHistory& all,
                                                const Progress& progress);

}  // namespace cairn::kv
