// The real disk, of which a test says what fails: the twin of wal::PosixFileSystem for real
// processes. (In one process, and in the simulator, wal::MemoryFileSystem does more.)
#pragma once

#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "tests/process/programs/fault_plan.h"
#include "wal/posix_file_system.h"

namespace cairn::process_test {

/// Kinds of calls: open read write sync truncate rename remove mkdir syncdir look lock. A write
/// that fails leaves the first half of its bytes. A file is known by the name that it has now.
class FaultyFileSystem final : public wal::FileSystem {
 public:
  explicit FaultyFileSystem(std::string plan) : plan_(std::move(plan)) {}
  ~FaultyFileSystem() override = default;

  wal::Result<std::unique_ptr<wal::File>> open(const std::string& path,
                                               wal::OpenMode mode) noexcept override;
  wal::Result<void> rename(const std::string& from, const std::string& to,
                           wal::RenameMode mode) noexcept override;
  wal::Result<void> remove(const std::string& path) noexcept override;
  wal::Result<void> create_directories(const std::string& path) noexcept override;
  wal::Result<void> remove_directory(const std::string& path) noexcept override;
  wal::Result<void> sync_directory(const std::string& path) noexcept override;
  wal::Result<std::vector<std::string>> list(const std::string& path) noexcept override;
  wal::Result<bool> exists(const std::string& path) noexcept override;
  wal::Result<std::uint64_t> file_size(const std::string& path) noexcept override;
  wal::Result<std::unique_ptr<wal::FileLock>> lock(const std::string& path) noexcept override;

 private:
  class FaultyFile;

  FaultPlan plan_;
  wal::PosixFileSystem disk_;
  std::mutex mutex_;
  std::set<FaultyFile*> open_;  // under mutex_, with their names
};

}  // namespace cairn::process_test
