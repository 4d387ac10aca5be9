// A disk in memory whose syncs hang for as long as a test wants.
#pragma once

#include <atomic>
#include <cerrno>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "wal/memory_file_system.h"

namespace cairn::kv {

class HangingDisk final : public wal::FileSystem {
 public:
  void hang(bool hangs) {
    hangs_ = hangs;
    hangs_.notify_all();
  }
  void fail_writes() { fails_writes_ = true; }
  /// These run before each write, listing and read. Set them before the disk is used.
  std::function<void(const std::string& path, std::uint64_t from, std::uint64_t to)> before_write;
  std::function<void()> before_list, before_read;
  /// Counts what the calling thread has written to any such disk.
  static inline thread_local int writes_of_this_thread = 0, syncs_of_this_thread = 0;

  wal::Result<std::unique_ptr<wal::File>> open(const std::string& path,
                                               wal::OpenMode mode) noexcept override {
    auto file = disk_.open(path, mode);
    if (!file) return file;
    return std::unique_ptr<wal::File>(std::make_unique<HangingFile>(path, std::move(*file), *this));
  }
  wal::Result<void> sync_directory(const std::string& path) noexcept override {
    hangs_.wait(true);
    return disk_.sync_directory(path);
  }
  wal::Result<void> rename(const std::string& from, const std::string& to,
                           wal::RenameMode mode) noexcept override {
    return disk_.rename(from, to, mode);
  }
  wal::Result<void> remove(const std::string& path) noexcept override { return disk_.remove(path); }
  wal::Result<void> create_directories(const std::string& path) noexcept override {
    return disk_.create_directories(path);
  }
  wal::Result<void> remove_directory(const std::string& path) noexcept override {
    return disk_.remove_directory(path);
  }
  wal::Result<std::vector<std::string>> list(const std::string& path) noexcept override {
    if (before_list) before_list();
    return disk_.list(path);
  }
  wal::Result<bool> exists(const std::string& path) noexcept override { return disk_.exists(path); }
  wal::Result<std::uint64_t> file_size(const std::string& path) noexcept override {
    return disk_.file_size(path);
  }
  wal::Result<std::unique_ptr<wal::FileLock>> lock(const std::string& path) noexcept override {
    return disk_.lock(path);
  }

 private:
  class HangingFile final : public wal::File {
   public:
    HangingFile(std::string path, std::unique_ptr<wal::File> file, const HangingDisk& owner)
        : path_(std::move(path)), file_(std::move(file)), owner_(owner) {}

    wal::Result<void> sync() noexcept override {
      ++syncs_of_this_thread;
      owner_.hangs_.wait(true);
      return file_->sync();
    }
    wal::Result<std::size_t> read_at(std::uint64_t offset,
                                     std::span<char> out) const noexcept override {
      if (owner_.before_read) owner_.before_read();
      return file_->read_at(offset, out);
    }
    wal::Result<void> write_at(std::uint64_t offset,
                               std::span<const char> bytes) noexcept override {
      ++writes_of_this_thread;
      if (owner_.before_write) owner_.before_write(path_, offset, offset + bytes.size());
      if (owner_.fails_writes_) return wal::system_error(EIO);
      return file_->write_at(offset, bytes);
    }
    wal::Result<std::uint64_t> size() const noexcept override { return file_->size(); }
    wal::Result<void> truncate(std::uint64_t size) noexcept override {
      return file_->truncate(size);
    }

   private:
    const std::string path_;  // at the time of opening
    std::unique_ptr<wal::File> file_;
    const HangingDisk& owner_;
  };

  wal::MemoryFileSystem disk_;
  std::atomic<bool> hangs_ = false, fails_writes_ = false;
};

}  // namespace cairn::kv
