// The real disk: wal::FileSystem as POSIX defines its calls. wal/port/unix and wal/port/windows
// implement it.
#pragma once

#include "wal/file_system.h"

namespace cairn::wal {

/// Usable from several threads. Errors are values of errno on every system, so they
/// compare with boost::system::errc. Interrupted and short calls are carried on; nothing is retried
/// after a real failure.
///
/// Each lock has a descriptor of its own: two locks of one file exclude each other within a process
/// as between processes, and the kernel drops them when the process dies.
class PosixFileSystem final : public FileSystem {
 public:
  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) noexcept override;
  Result<void> rename(const std::string& from, const std::string& to,
                      RenameMode mode) noexcept override;
  Result<void> remove(const std::string& path) noexcept override;
  /// Directories that were there before keep their owner, mode and group.
  Result<void> create_directories(const std::string& path) noexcept override;
  Result<void> remove_directory(const std::string& path) noexcept override;
  /// Where a file system cannot sync one directory it syncs that whole file system.
  Result<void> sync_directory(const std::string& path) noexcept override;
  Result<std::vector<std::string>> list(const std::string& path) noexcept override;
  Result<bool> exists(const std::string& path) noexcept override;
  Result<std::uint64_t> file_size(const std::string& path) noexcept override;
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) noexcept override;
  Result<std::shared_ptr<const void>> pin_directory(const std::string& path) noexcept override;

 private:
  struct Place;
  /// Returns where the system's calls find `path`. Only the port to Unix has it.
  [[nodiscard]] Place locate(const std::string& path) const noexcept;

  std::string pinned_path_;          // without a slash at its end
  std::weak_ptr<const int> pinned_;  // the descriptor of that directory
};

}  // namespace cairn::wal
