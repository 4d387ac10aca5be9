// A file system that distinguishes three causes of a failed read. A transient error is hidden by a
// retry. An error that repeats, although the disk can write, sync and read a small probe file, is
// local damage: a bad sector, or a file system checksum mismatch. Any other error is a failure of
// the whole disk, and says nothing about the data. Any thread may use it.
#pragma once

#include <cerrno>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "wal/file_system.h"
#include "wal/port/mutex.h"

namespace cairn::wal {

/// Says whether a read failed because those bytes are damaged, not because the whole disk failed.
[[nodiscard]] inline bool is_bad_place(const boost::system::error_code& e) {
  return e == system_error(EBADMSG);
}
inline constexpr const char* kBadPlaceText = "the disk cannot read these bytes";

class ReadRetries final : public FileSystem {
 public:
  struct Place {
    std::uint64_t offset = 0;
    std::size_t bytes = 0;
  };
  static constexpr std::size_t kBadPlacesMax = 64;

  /// The probe file is made in `directory`, and removed at once.
  ReadRetries(FileSystem& below, const std::string& directory)
      : below_(below), probe_path_(directory + "/read-probe") {}

  /// Returns one unreadable byte range for each file that has had one since the last call.
  [[nodiscard]] std::map<std::string, Place> take_bad_places();
  /// Rereads the range, and says whether it is still damaged. Returns false if the file is gone.
  [[nodiscard]] bool is_still_bad(const std::string& path, const Place& place);

  Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) noexcept override;
  Result<void> rename(const std::string& from, const std::string& to,
                      RenameMode mode) noexcept override {
    return below_.rename(from, to, mode);
  }
  Result<void> remove(const std::string& path) noexcept override { return below_.remove(path); }
  Result<void> create_directories(const std::string& path) noexcept override {
    return below_.create_directories(path);
  }
  Result<void> remove_directory(const std::string& path) noexcept override {
    return below_.remove_directory(path);
  }
  Result<void> sync_directory(const std::string& path) noexcept override {
    return below_.sync_directory(path);
  }
  Result<std::vector<std::string>> list(const std::string& path) noexcept override {
    return below_.list(path);
  }
  Result<bool> exists(const std::string& path) noexcept override { return below_.exists(path); }
  Result<std::uint64_t> file_size(const std::string& path) noexcept override {
    return below_.file_size(path);
  }
  Result<std::unique_ptr<FileLock>> lock(const std::string& path) noexcept override {
    return below_.lock(path);
  }

 private:
  class RetriedFile;

  Result<std::size_t> read(const File& file, std::uint64_t offset, std::span<char> out) noexcept;
  bool disk_works() noexcept;
  void note(const std::string& path, const Place& place);

  FileSystem& below_;
  const std::string probe_path_;
  port::Mutex probing_;
  port::Mutex mutex_;  // is never held during I/O
  std::map<std::string, Place> bad_places_ CAIRN_GUARDED_BY(mutex_);
};

}  // namespace cairn::wal
