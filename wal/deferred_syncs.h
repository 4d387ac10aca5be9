// A file system on which the log may defer its syncs. All other data derives from the log, so it
// must never be durable before the log. Each write outside the log's directory, and each rename or
// removal, therefore first waits for the deferred sync. Any thread may use it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "wal/file_system.h"
#include "wal/port/mutex.h"

namespace cairn::wal {

class DeferredSyncs final : public FileSystem {
 public:
  using Sync = std::function<Result<void>()>;

  DeferredSyncs(std::shared_ptr<FileSystem> below, std::string log_directory)
      : below_(std::move(below)), log_directory_(std::move(log_directory) + "/") {}

  /// Defers `sync`, which replaces the previous deferred sync and must cover it. Returns the error
  /// of an earlier sync, if one has failed.
  [[nodiscard]] Result<void> defer(Sync sync) noexcept;
  /// Returns when all that was deferred is durable. After a failure every call returns that error.
  [[nodiscard]] Result<void> sync() noexcept;
  /// Clears a failure, for a log that is about to be recovered from its files.
  void forget_failure() noexcept;

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) noexcept override;
  Result<void> rename(const std::string& from, const std::string& to,
                      RenameMode mode) noexcept override;
  Result<void> remove(const std::string& path) noexcept override;
  Result<void> create_directories(const std::string& path) noexcept override {
    return below_->create_directories(path);
  }
  Result<void> remove_directory(const std::string& path) noexcept override {
    return below_->remove_directory(path);
  }
  Result<void> sync_directory(const std::string& path) noexcept override {
    return below_->sync_directory(path);
  }
  Result<std::vector<std::string>> list(const std::string& path) noexcept override {
    return below_->list(path);
  }
  Result<bool> exists(const std::string& path) noexcept override { return below_->exists(path); }
  Result<std::uint64_t> file_size(const std::string& path) noexcept override {
    return below_->file_size(path);
  }
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) noexcept override {
    return below_->lock(path);
  }

 private:
  const std::shared_ptr<FileSystem> below_;
  const std::string log_directory_;
  port::Mutex syncing_;  // held for a whole sync, which defer() does not wait for
  port::Mutex mutex_;
  Sync owed_ CAIRN_GUARDED_BY(mutex_);
  Result<void> outcome_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::wal
