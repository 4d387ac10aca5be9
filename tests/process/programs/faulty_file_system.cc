#include "tests/process/programs/faulty_file_system.h"

#include <utility>

namespace cairn::process_test {
namespace {

boost::system::error_code code(int error) {
  return {error, boost::system::generic_category()};
}

}  // namespace

class FaultyFileSystem::FaultyFile final : public wal::File {
 public:
  FaultyFile(FaultyFileSystem& system, std::string path, std::unique_ptr<wal::File> file)
      : system_(system), path_(std::move(path)), file_(std::move(file)) {
    const std::lock_guard lock(system_.mutex_);
    system_.open_.insert(this);
  }
  ~FaultyFile() override {
    const std::lock_guard lock(system_.mutex_);
    system_.open_.erase(this);
  }

  wal::Result<std::size_t> read_at(std::uint64_t offset,
                                   std::span<char> out) const noexcept override {
    if (const int error = meet("read")) return code(error);
    return file_->read_at(offset, out);
  }
  wal::Result<void> write_at(std::uint64_t offset, std::span<const char> bytes) noexcept override {
    const int error = meet("write");
    if (error == 0) return file_->write_at(offset, bytes);
    (void)file_->write_at(offset, bytes.first(bytes.size() / 2));
    return code(error);
  }
  wal::Result<void> sync() noexcept override {
    if (const int error = meet("sync")) return code(error);
    return file_->sync();
  }
  wal::Result<std::uint64_t> size() const noexcept override { return file_->size(); }
  wal::Result<void> truncate(std::uint64_t size) noexcept override {
    if (const int error = meet("truncate")) return code(error);
    return file_->truncate(size);
  }

  /// With the system's mutex held.
  void renamed(const std::string& from, const std::string& to) {
    if (path_ == from) path_ = to;
  }

 private:
  int meet(const char* kind) const {
    std::unique_lock lock(system_.mutex_);
    const std::string path = path_;
    lock.unlock();
    return system_.plan_.meet(kind, path);
  }

  FaultyFileSystem& system_;
  std::string path_;
  const std::unique_ptr<wal::File> file_;
};

wal::Result<std::unique_ptr<wal::File>> FaultyFileSystem::open(const std::string& path,
                                                               wal::OpenMode mode) noexcept {
  if (const int error = plan_.meet("open", path)) return code(error);
  auto file = disk_.open(path, mode);
  if (!file) return file.error();
  return std::unique_ptr<wal::File>(std::make_unique<FaultyFile>(*this, path, std::move(*file)));
}

wal::Result<void> FaultyFileSystem::rename(const std::string& from, const std::string& to,
                                           wal::RenameMode mode) noexcept {
  if (const int error = plan_.meet("rename", from)) return code(error);
  if (auto done = disk_.rename(from, to, mode); !done) return done;
  const std::lock_guard lock(mutex_);
  for (FaultyFile* file : open_) file->renamed(from, to);
  return {};
}

wal::Result<void> FaultyFileSystem::remove(const std::string& path) noexcept {
  if (const int error = plan_.meet("remove", path)) return code(error);
  return disk_.remove(path);
}

wal::Result<void> FaultyFileSystem::create_directories(const std::string& path) noexcept {
  if (const int error = plan_.meet("mkdir", path)) return code(error);
  return disk_.create_directories(path);
}

wal::Result<void> FaultyFileSystem::remove_directory(const std::string& path) noexcept {
  if (const int error = plan_.meet("remove", path)) return code(error);
  return disk_.remove_directory(path);
}

wal::Result<void> FaultyFileSystem::sync_directory(const std::string& path) noexcept {
  if (const int error = plan_.meet("syncdir", path)) return code(error);
  return disk_.sync_directory(path);
}

wal::Result<std::vector<std::string>> FaultyFileSystem::list(const std::string& path) noexcept {
  if (const int error = plan_.meet("look", path)) return code(error);
  return disk_.list(path);
}

wal::Result<bool> FaultyFileSystem::exists(const std::string& path) noexcept {
  if (const int error = plan_.meet("look", path))
    return {boost::system::in_place_error, code(error)};
  return disk_.exists(path);
}

wal::Result<std::uint64_t> FaultyFileSystem::file_size(const std::string& path) noexcept {
  if (const int error = plan_.meet("look", path)) return code(error);
  return disk_.file_size(path);
}

wal::Result<std::unique_ptr<wal::FileLock>> FaultyFileSystem::lock(
    const std::string& path) noexcept {
  if (const int error = plan_.meet("lock", path)) return code(error);
  return disk_.lock(path);
}

}  // namespace cairn::process_test
