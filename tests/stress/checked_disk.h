// The real disk with seeded delays, and with a check of how its files are used.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "tests/stress/shape.h"
#include "wal/posix_file_system.h"

namespace cairn::stress {

/// Holds threads up, so that the others overtake them. Any thread may use it.
class Delays {
 public:
  explicit Delays(const LifeShape& life) : life_(life), dice_(life.seed) {}

  void pause();
  /// On most of the store's threads, releases the held threads and lets them overtake the caller.
  void give_way();
  void stop() { is_stopped_ = true; }

 private:
  std::uint64_t roll();
  void sleep_now_and_then();
  void hold_now_and_then();

  const LifeShape life_;
  std::atomic<std::uint64_t> dice_;  // Its order is relaxed, so that it hides no data race.
  std::atomic<std::uint64_t> held_{0}, releases_{0};  // counts, which are relaxed too
  std::atomic<bool> is_stopped_{false};
};

/// Fails the run if a file that is open for writing is replaced or emptied, if a rename meets a
/// target that it did not expect, or if a file is written after its removal.
class CheckedDisk final : public wal::FileSystem {
 public:
  /// Without `syncs`, nothing is made durable.
  CheckedDisk(std::shared_ptr<Delays> delays, bool syncs)
      : delays_(std::move(delays)), syncs_(syncs) {}

  /// Stops the process before that sync of a table or a manifest; 1 is the next.
  void stop_at_database_sync(std::uint64_t count) { syncs_until_stop_ = count; }
  /// From now on, writes to the files below `directory` fail with this errno; 0 ends that.
  void fail_writes(const std::string& directory, int error);
  /// From now on, each sync of a log takes this much longer.
  void delay_log_syncs(milliseconds delay) { log_sync_delay_ = delay; }

  wal::Result<std::unique_ptr<wal::File>> open(const std::string& path,
                                               wal::OpenMode mode) noexcept override;
  wal::Result<void> rename(const std::string& from, const std::string& to,
                           wal::RenameMode mode) noexcept override;
  wal::Result<void> remove(const std::string& path) noexcept override;
  wal::Result<void> sync_directory(const std::string& path) noexcept override {
    return delayed([&] { return syncs_ ? disk_.sync_directory(path) : wal::Result<void>(); });
  }
  wal::Result<void> create_directories(const std::string& path) noexcept override {
    return delayed([&] { return disk_.create_directories(path); });
  }
  wal::Result<void> remove_directory(const std::string& path) noexcept override {
    return delayed([&] { return disk_.remove_directory(path); });
  }
  wal::Result<std::vector<std::string>> list(const std::string& path) noexcept override {
    return delayed([&] { return disk_.list(path); });
  }
  wal::Result<bool> exists(const std::string& path) noexcept override {
    return delayed([&] { return disk_.exists(path); });
  }
  wal::Result<std::uint64_t> file_size(const std::string& path) noexcept override {
    return delayed([&] { return disk_.file_size(path); });
  }
  wal::Result<std::unique_ptr<wal::FileLock>> lock(const std::string& path) noexcept override {
    return delayed([&] { return disk_.lock(path); });
  }

 private:
  class CheckedFile;

  template <class Call>
  std::invoke_result_t<Call> delayed(Call call) {
    delays_->pause();
    auto result = call();
    delays_->pause();
    return result;
  }
  int error_for(const CheckedFile& file);
  /// The mutex must be held.
  void refuse_if_written(const std::string& path, const char* deed) const;

  const std::shared_ptr<Delays> delays_;
  const bool syncs_;
  wal::PosixFileSystem disk_;
  std::mutex mutex_;  // It makes a change of names and its note in `written_` one step.
  std::set<CheckedFile*> written_;
  std::atomic<std::uint64_t> syncs_until_stop_{0};
  std::string failing_directory_;
  std::atomic<int> write_error_{0};
  std::atomic<milliseconds> log_sync_delay_{};
};

}  // namespace cairn::stress
