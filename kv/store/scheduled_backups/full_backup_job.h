// One attempt to write, verify and ship a full backup. The file is written under a temporary name,
// and renamed only after it was synced and read back, so a crash leaves no partial backup. The
// attempt fails with kDiskFull before it takes the space that the node needs.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "kv/store/scheduled_backups/backup_files.h"
#include "wal/file_appender.h"

namespace cairn::kv {

class FullBackupJob {
 public:
  struct Terms {
    std::string dir;
    /// The name of a backup that was written earlier but not shipped. The job verifies it and ships
    /// it again, in place of a new one. It may be empty.
    std::string offered{};
    /// The name of an unshipped backup that is deleted once the new one is written. It may be
    /// empty.
    std::string replaced{};
    /// Write a new backup even if there is an `offered` one, after that has been shipped.
    bool needs_new_file = false;
    bool is_extra = false, frees_room = false;
  };

  FullBackupJob(ScheduleContext& context, Terms terms);
  ~FullBackupJob() { stop_.request_stop(); }

  /// Advances the job without blocking. Returns its outcome if it has ended, and nullopt otherwise.
  [[nodiscard]] std::optional<Result<BackupStatus>> step();
  /// Removes the unfinished file, and tells the node to stop streaming the backup.
  void drop_file();
  /// Returns the date of the backup that this job has written, once the file is verified and has
  /// its final name. Until then it returns 0.
  [[nodiscard]] std::uint64_t written_ms() const { return is_new_ ? file_.taken_ms : 0; }
  [[nodiscard]] bool is_extra() const { return terms_.is_extra; }

 private:
  [[nodiscard]] Result<void> advance();
  [[nodiscard]] Result<void> begin_file();
  [[nodiscard]] Result<void> write(const Result<BackupPiece>& piece);
  void seal_file();

  ScheduleContext& context_;
  ScheduleSeams& seams_ = context_.seams;
  const BackupPlan plan_ = context_.plan;
  const Terms terms_;
  const std::string& dir_ = terms_.dir;
  const std::string part_ = backup_part_path(dir_, context_.view, ".part");
  std::stop_source stop_;

  // The stages of the job, in their order. Only one runs at a time.
  Awaited<BackupHandle> beginning_;
  Awaited<BackupPiece> reading_;
  Awaited<BackupSummary> verifying_;
  Awaited<void> shipping_;

  std::uint64_t handle_ = 0;
  std::shared_ptr<wal::FileAppender> out_;
  BackupStatus file_;
  int attempts_ = 0;
  bool is_new_ = false, is_done_ = false;
};

}  // namespace cairn::kv
