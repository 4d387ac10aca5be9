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

/// Says whether two file systems report nearly the same size and free space, which suggests that
/// they share one disk. Device numbers do not show that: the subvolumes of one btrfs disk share
/// their space, although each has a number of its own.
[[nodiscard]] bool share_their_space(const BackupSpace& one, const BackupSpace& other);

/// One measurement of the backup disk. It says what may still be written there without taking the
/// space or the inodes that the node needs for its own data.
class BackupRoom {
 public:
  enum class ForChanges { kAmple, kShort, kNone };

  BackupRoom(const ScheduleContext& context, std::string dir);
  /// Says whether `bytes` more fit on the disk, beside the space that is reserved for the node's
  /// own data. `frees_room` says that the bytes are of a full backup that is taken so that older
  /// change files can be deleted. Such a backup may use part of the reserve, because the deletion
  /// gives the space back.
  [[nodiscard]] bool takes(std::uint64_t bytes, bool frees_room = false) const;
  /// Says how much space is left for change files. At kShort, the caller deletes old change files.
  /// At kNone, it also stops saving new ones.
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

/// Creates the backup directory, and syncs its parents. Without the syncs, a power cut could lose
/// the new directory with all files in it.
[[nodiscard]] Result<void> make_backup_directory(wal::FileSystem& files, const std::string& dir);
/// Returns the path of a hidden file of this node in `dir`, such as the temporary file into which
/// it writes a backup. The path is always the same, so a new file overwrites what a crash has left.
[[nodiscard]] std::string backup_part_path(const std::string& dir, const BackupView& view,
                                           const char* suffix);
/// Renames the verified temporary file `part` to `name`, and syncs the directory. It first makes
/// the store's own writes durable, so that no backup holds a write that a power cut then undoes.
[[nodiscard]] Result<void> name_backup_file(ScheduleSeams& seams, const std::string& part,
                                            const std::string& dir, const std::string& name);
[[nodiscard]] Result<BackupSummary> verify_backup_file(wal::FileSystem& files,
                                                       const std::string& path,
                                                       const std::stop_token& stop);
/// Calls the plan's `ship` if it has one, and turns an exception into an error.
[[nodiscard]] Result<void> ship_file(const BackupPlan& plan, const std::string& path,
                                     const std::stop_token& stop);
/// Lists the cluster's change files in `dir`, oldest first. It reads only their names, so the
/// headers have just the cluster id and the range of revisions.
[[nodiscard]] std::vector<ChangeHeader> list_change_files(wal::FileSystem& files,
                                                          const std::string& dir,
                                                          std::uint64_t cluster);

/// The names of a cluster's full backups, oldest first. Only the regular ones count for
/// BackupPlan::keep, the number of backups that are kept.
struct FullBackupNames {
  std::vector<std::string> regular, extra;
};
[[nodiscard]] Result<FullBackupNames> list_full_backups(wal::FileSystem& files,
                                                        const std::string& dir,
                                                        std::uint64_t cluster);
/// Returns the name of the empty file that marks a backup as an extra one.
[[nodiscard]] std::string extra_mark_name(const std::string& backup_name);
/// Returns the name of the empty file that marks a backup until its store has recorded it. Without
/// it, a store that died in between would take its own backup for an original's, and spare it.
[[nodiscard]] std::string unrecorded_mark_name(const std::string& backup_name);
/// Removes that marker if the status `after` has stored a backup that `before` lacks.
void unmark_recorded_backup(ScheduleContext& context, const BackupStatus& before,
                            const BackupStatus& after);

/// Marks the full backups in `dir` that are newer than the `recorded` one, and the change files
/// behind them, so that they are never pruned and do not count for BackupPlan::keep. This store did
/// not write them, but the one of which it is a copy.
[[nodiscard]] Result<void> spare_unrecorded_backups(ScheduleContext& context,
                                                    const std::string& dir,
                                                    const BackupStatus& recorded);

struct Pruning {
  std::string dir;
  BackupView view;
  std::uint32_t keep = 0;
  /// The date of the last backup whose attempt has ended. A later file is left from an attempt that
  /// was interrupted, and may not be shipped. So it stays, and does not count for `keep`.
  std::uint64_t settled_ms = 0;
  Revision unshipped_after = 0;
  std::uint64_t kept_from_ms = 0;  // the present date less `keep` times the backup interval
  /// Set if a backup has failed for lack of space. Only `keep` - 1 backups are then kept, provided
  /// that those still reach back to `kept_from_ms`.
  bool lacks_room = false;
};
/// Removes the regular backups but the newest `keep`, and the extra ones but the newest. It then
/// removes the change files that end before the oldest remaining backup, unless they wait to be
/// shipped. The newest backup always stays, and so does the last successful one. Returns how many
/// backups it has removed.
[[nodiscard]] Result<std::size_t> prune_backups(ScheduleSeams& seams, const Pruning& job);

}  // namespace cairn::kv
