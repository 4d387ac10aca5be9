// File operations on a node's backup directory: measuring its free space, and naming, verifying,
// shipping and pruning its files. They keep no state, and the callers decide when they run.
#pragma once

#include <cstddef>
#include <cstdint>
#include <stop_token>
#include <string>
#include <vector>

#include "kv/backup/backup_format.h"
#include "kv/offline/backups/change_file.h"
#include "kv/store/scheduled_backups/schedule_context.h"

namespace cairn::kv {

[[nodiscard]] Error backup_io_error(const std::string& what, const boost::system::error_code& why);

/// Says whether two file systems report nearly the same size and free space. The subvolumes of one
/// btrfs disk do, although each has a device number of its own.
[[nodiscard]] bool share_their_space(const BackupSpace& one, const BackupSpace& other);

/// One measurement of the backup disk. It says what may still be written there without taking the
/// space or the inodes that the node needs for its own data.
class BackupRoom {
 public:
  enum class ForChanges { kAmple, kShort, kNone };

  BackupRoom(const ScheduleContext& context, std::string dir);
  /// Says whether so many more bytes fit. A backup that `frees_room` may use part of the node's
  /// reserve, because the change files that can then be deleted are larger than it is.
  [[nodiscard]] bool takes(std::uint64_t bytes, bool frees_room = false) const;
  /// At kShort, old change files are deleted. At kNone, no new ones are saved either.
  [[nodiscard]] ForChanges for_changes() const;
  [[nodiscard]] bool stays_ample_after_backup() const;
  /// Returns the free bytes that the node does not need, or the maximum if no limit is known.
  [[nodiscard]] std::uint64_t spare_bytes() const;
  [[nodiscard]] bool is_short_of_inodes() const { return space_.free_inodes < spared_inodes_; }
  [[nodiscard]] Error refusal() const;

 private:
  const std::string dir_;
  const BackupSpace space_;
  const std::uint64_t reserve_, spared_backup_bytes_, next_backup_bytes_, growth_room_;
  const std::uint64_t spared_inodes_;
};

/// Makes the directory durably, or a power cut could take it with all its files.
[[nodiscard]] Result<void> make_backup_directory(wal::FileSystem& files, const std::string& dir);
/// Returns the path under which a node writes a file. The next one writes over what a crash left.
[[nodiscard]] std::string backup_part_path(const std::string& dir, const BackupView& view,
                                           const char* suffix);
/// Renames a verified file durably, once no power cut can take the writes in it from the store.
[[nodiscard]] Result<void> name_backup_file(ScheduleSeams& seams, const std::string& part,
                                            const std::string& dir, const std::string& name);
[[nodiscard]] Result<BackupSummary> verify_backup_file(wal::FileSystem& files,
                                                       const std::string& path,
                                                       const std::stop_token& stop);
/// Calls the plan's `ship` if it has one, and turns an exception into an error.
[[nodiscard]] Result<void> ship_file(const BackupPlan& plan, const std::string& path,
                                     const std::stop_token& stop);
/// Returns what the names of the cluster's change files say, oldest first.
[[nodiscard]] std::vector<ChangeHeader> list_change_files(wal::FileSystem& files,
                                                          const std::string& dir,
                                                          std::uint64_t cluster);

/// The names of a cluster's full backups, oldest first. Extra ones do not count for `keep`.
struct FullBackupNames {
  std::vector<std::string> regular, extra;
};
[[nodiscard]] Result<FullBackupNames> list_full_backups(wal::FileSystem& files,
                                                        const std::string& dir,
                                                        std::uint64_t cluster);
/// Returns the name of the empty file that marks a backup as an extra one.
[[nodiscard]] std::string extra_mark_name(const std::string& backup_name);

struct Pruning {
  std::string dir;
  BackupView view;
  std::uint32_t keep = 0;
  /// The date of the last backup whose attempt has ended. A later file is left from an attempt that
  /// was cut off, and may not be shipped. It stays, and no older backup is deleted for it.
  std::uint64_t settled_ms = 0;
  Revision unshipped_after = 0;
  std::uint64_t kept_from_ms = 0;  // the date `keep` intervals ago
  /// Set if a backup has failed for lack of space. One more backup is then deleted, provided that
  /// the others still reach back to `kept_from_ms`.
  bool lacks_room = false;
};
/// Removes the oldest backups beyond `keep`, all extra ones but the newest, and the shipped change
/// files that end before all that are left. The newest backup stays, and so does the last good one.
/// Returns how many backups it has removed.
[[nodiscard]] Result<std::size_t> prune_backups(ScheduleSeams& seams, const Pruning& job);

}  // namespace cairn::kv
