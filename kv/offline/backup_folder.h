// The full backups and change files in a folder, and the revisions that they can restore.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cairn/kv/restore.h"
#include "kv/offline/change_file.h"

namespace cairn::kv {

struct FullBackup {
  std::string path{};
  std::uint64_t bytes = 0, cluster = 0, date_ms = 0;
  Revision revision = 0;
  bool is_one_revision = true;  // False if each partition was read at a revision of its own.
};
/// Reads only the beginning of the file.
[[nodiscard]] Result<FullBackup> read_backup_head(wal::FileSystem& files, const std::string& path);

struct ChangeFile {
  std::string path{};
  std::uint64_t bytes = 0;
  ChangeHeader header{};
};

struct BackupFolder {
  std::uint64_t cluster = 0;
  std::vector<FullBackup> backups{};  // by revision
  std::vector<ChangeFile> changes{};  // by ChangeHeader::after
  std::vector<Error> unreadable{};    // of the files that are in neither list
  std::vector<std::string> notes{};
  Revision highest = 0;  // of all files

  /// Reads the headers. It fails if the files are of several clusters, or none is a full backup.
  [[nodiscard]] static Result<BackupFolder> read(wal::FileSystem& files, const std::string& dir);
  /// Returns the files that follow the backup without a hole, until one reaches `target`.
  [[nodiscard]] std::vector<ChangeFile> chain(const FullBackup& from, Revision target) const;
  /// Moves a file that has turned out to be damaged to `unreadable`.
  void set_aside(const std::string& path, Error why);
};

/// Returns a text such as "2026-12-20T10:00:00.000Z (revision 123)".
[[nodiscard]] std::string dated_revision_text(Revision revision);

/// Tells a folder of backups from a node's data directory, and from a file.
[[nodiscard]] bool is_backup_folder(wal::FileSystem& files, const std::string& path);
[[nodiscard]] Result<BackupFolderReport> verify_backup_folder(wal::FileSystem& files,
                                                              const std::string& dir,
                                                              const Progress& progress);

}  // namespace cairn::kv
