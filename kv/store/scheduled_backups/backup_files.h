// The work on a node's backup directory: measuring its room, naming, shipping and pruning files.
#pragma once

#include <cstddef>
#include <cstdint>
#include <stop_token>
#include <string>
#include <vector>

#include "kv/backup/backup_format.h"
#include "kv/offline/change_file.h"
#include "kv/store/scheduled_backups/schedule_context.h"

namespace cairn::kv {

[[nodiscard]] Error backup_io_error(const std::string& what, const boost::system::error_code& why);

/// Says whether two file systems report nearly the same size and free space. The subvolumes of one
/// btrfs disk do, although each has a device number of its own.
[[nodiscard]] bool share_their_space(const BackupSpace& one, const BackupSpace& other);

/// Keeps backups away from the space and the inodes that the node needs.
class BackupRoom {
 public:
  enum class ForChanges { kAmple, kShort, kNone };

  BackupRoom(const ScheduleContext& context, std::string dir);
  /// A backup that `frees_room` may go further, since it gives back more than it takes.
  [[nodiscard]] bool takes(std::uint64_t bytes, bool frees_room = false) const;
  /// Old change files give way while room is short, and no more are saved once there is none.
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
  /// Later backups were abandoned. They stay, and push no others out.
  std::uint64_t settled_ms = 0;
  Revision unshipped_after = 0;
  std::uint64_t kept_from_ms = 0;  // the date `keep` intervals ago
  /// A backup has failed for lack of room. One more then goes, if the rest reach back to that date.
  bool lacks_room = false;
};
/// Removes the oldest backups beyond `keep`, all extra ones but the newest, and the shipped change
/// files that end before all that are left. The newest backup stays, and so does the last good one.
/// Returns how many backups it has removed.
[[nodiscard]] Result<std::size_t> prune_backups(ScheduleSeams& seams, const Pruning& job);

}  // namespace cairn::kv
