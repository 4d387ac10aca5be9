#include "kv/offline/backups/backup_file.h"

#include <utility>

namespace cairn::kv {
namespace {

class Watcher final : public BackupVisitor {
 public:
  Watcher(const Progress& progress, std::uint64_t total) : progress_(progress), total_(total) {}
  void progress(std::uint64_t bytes) override {
    if (progress_) progress_(bytes, total_);
  }

 private:
  const Progress& progress_;
  const std::uint64_t total_;
};

}  // namespace

Result<BackupFile> BackupFile::open(wal::FileSystem& files, std::string path) {
  auto file = files.open(path, wal::OpenMode::kRead);
  if (!file) return Error(Errc::kIo, path + ": " + file.error().message());
  const auto size = (*file)->size();
  if (!size) return Error(Errc::kIo, path + ": " + size.error().message());
  return of(std::move(path), std::move(*file), *size);
}

BackupFile BackupFile::of(std::string name, std::shared_ptr<wal::File> file, std::uint64_t size) {
  BackupFile opened;
  opened.path_ = std::move(name);
  opened.file_ = std::move(file);
  opened.size_ = size;
  return opened;
}

Result<BackupSummary> BackupFile::walk(BackupVisitor& visitor) const {
  BackupFault fault;
  const auto summary = walk_backup(
      [this](std::uint64_t offset, std::span<char> out) { return file_->read_at(offset, out); },
      visitor, &fault);
  if (summary) return *summary;
  return Error(fault.newer ? Errc::kNewerFormat : Errc::kCorrupt,
               path_ + " at " + std::to_string(fault.offset) + ": " + fault.what)
      .because(fault.foreign_compression ? ErrorReason::kCompressedFile : ErrorReason::kNone);
}

Result<BackupSummary> BackupFile::check(const Progress& progress) const {
  Watcher watcher(progress, size_);
  return walk(watcher);
}

}  // namespace cairn::kv
