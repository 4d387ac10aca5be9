// A backup that lies in a file.
#pragma once

#include <memory>
#include <string>

#include "cairn/kv/error.h"
#include "cairn/kv/restore.h"
#include "kv/backup/backup_format.h"
#include "wal/file_system.h"

namespace cairn::kv {

class BackupFile {
 public:
  /// kIo names the file.
  [[nodiscard]] static Result<BackupFile> open(wal::FileSystem& files, std::string path);
  /// A file that is open, or what stands for one; it is called `name` in errors. Reads begin at 0
  /// and leave nothing out, so that a pipe will do for one walk.
  [[nodiscard]] static BackupFile of(std::string name, std::shared_ptr<wal::File> file,
                                     std::uint64_t size);
  /// Checks all of it. kCorrupt names file and offset, kNewerFormat the file.
  [[nodiscard]] Result<BackupSummary> walk(BackupVisitor& visitor) const;
  [[nodiscard]] Result<BackupSummary> check(const Progress& progress) const;
  [[nodiscard]] std::uint64_t size() const { return size_; }

 private:
  std::string path_;
  std::shared_ptr<wal::File> file_;
  std::uint64_t size_ = 0;
};

}  // namespace cairn::kv
