// The steps of one scheduled backup: write and verify it, remove old ones, and ship it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "cairn/kv/backup_schedule.h"
#include "kv/offline/change_file.h"

namespace cairn::kv {

[[nodiscard]] Error backup_io_error(const std::string& what, const boost::system::error_code& why);

/// Keeps a backup on the disk of the node's data away from the space that the node needs.
class BackupRoom {
 public:
  BackupRoom(const Store& store, std::string dir);
  [[nodiscard]] bool takes(std::uint64_t bytes) const;
  [[nodiscard]] Error refusal() const;

 private:
  const std::string dir_;
  std::uint64_t reserve_ = 0;
};

/// Renames a verified file durably, once no power cut can take the writes in it from the store.
[[nodiscard]] Result<void> name_backup_file(Store& store, const std::string& part,
                                            const std::string& dir, const std::string& name);
/// The file gets its name only after it was synced, read back and found whole. It fails with
/// kDiskFull before it takes the space that the node needs.
[[nodiscard]] Result<BackupStatus> write_backup(Store& store, const BackupPlan& plan,
                                                const std::stop_token& stop);
/// Returns the newest backup in the plan's directory, if it is whole and was taken after that time.
[[nodiscard]] std::optional<BackupStatus> find_backup(Store& store, const BackupPlan& plan,
                                                      std::uint64_t after_ms,
                                                      const std::stop_token& stop);
/// Removes the cluster's oldest backups beyond `keep`, and returns how many. The newest one stays,
/// and so does the last good one. `newest_ms` dates a backup that was just written.
[[nodiscard]] Result<std::size_t> prune_backups(Store& store, const std::string& dir,
                                                std::uint32_t keep, std::uint64_t newest_ms = 0);
/// Returns what the names of the cluster's change files say, oldest first.
[[nodiscard]] std::vector<ChangeHeader> list_change_files(const std::string& dir,
                                                          std::uint64_t cluster);
/// Removes the shipped change files that end before the directory's oldest backup.
[[nodiscard]] Result<void> prune_change_files(Store& store, const std::string& dir,
                                              Revision unshipped_after);
/// Calls the plan's `ship` if it has one, and turns an exception into an error.
[[nodiscard]] Result<void> ship_file(const BackupPlan& plan, const std::string& path,
                                     const std::stop_token& stop);
void pause_unless_stopped(std::chrono::milliseconds time, const std::stop_token& stop);

}  // namespace cairn::kv
