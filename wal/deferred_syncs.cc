#include "wal/deferred_syncs.h"

#include <new>

namespace cairn::wal {
namespace {

class FileBehindLog final : public File {
 public:
  FileBehindLog(std::unique_ptr<File> below, DeferredSyncs& log)
      : below_(std::move(below)), log_(log) {}

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> out) const noexcept override {
    return below_->read_at(offset, out);
  }
  Result<void> write_at(std::uint64_t offset, std::span<const char> bytes) noexcept override {
    const Result<void> synced = log_.sync();
    return synced ? below_->write_at(offset, bytes) : synced;
  }
  Result<void> write_uncached(std::uint64_t offset,
                              std::span<const std::string_view> pieces) noexcept override {
    const Result<void> synced = log_.sync();
    return synced ? below_->write_uncached(offset, pieces) : synced;
  }
  Result<void> sync() noexcept override { return below_->sync(); }
  Result<std::uint64_t> size() const noexcept override { return below_->size(); }
  Result<void> truncate(std::uint64_t size) noexcept override {
    const Result<void> synced = log_.sync();
    return synced ? below_->truncate(size) : synced;
  }

 private:
  const std::unique_ptr<File> below_;
  DeferredSyncs& log_;
};

}  // namespace

Result<void> DeferredSyncs::defer(Sync sync) noexcept {
  const std::lock_guard lock(mutex_);
  owed_.swap(sync);
  return outcome_;
}

Result<void> DeferredSyncs::sync() noexcept {
  const std::lock_guard one_at_a_time(syncing_);
  std::unique_lock lock(mutex_);
  const Sync owed = std::exchange(owed_, nullptr);
  if (!owed || !outcome_) return outcome_;
  lock.unlock();
  Result<void> synced;
  try {
    synced = owed();
  } catch (const std::bad_alloc&) {
    synced = system_error(ENOMEM);
  }
  lock.lock();
  return outcome_ = synced;
}

void DeferredSyncs::forget_failure() noexcept {
  const std::lock_guard syncing(syncing_);
  const std::lock_guard lock(mutex_);
  if (!std::exchange(outcome_, {})) owed_ = nullptr;
}

Result<std::unique_ptr<File>> DeferredSyncs::open(const std::string& path, OpenMode mode) noexcept {
  auto file = below_->open(path, mode);
  if (!file || mode == OpenMode::kRead || path.starts_with(log_directory_)) return file;
  std::unique_ptr<File> behind(new (std::nothrow) FileBehindLog(std::move(*file), *this));
  if (!behind) return system_error(ENOMEM);
  return behind;
}

Result<void> DeferredSyncs::rename(const std::string& from, const std::string& to,
                                   RenameMode mode) noexcept {
  const Result<void> synced = sync();
  return synced ? below_->rename(from, to, mode) : synced;
}

Result<void> DeferredSyncs::remove(const std::string& path) noexcept {
  const Result<void> synced = sync();
  return synced ? below_->remove(path) : synced;
}

}  // namespace cairn::wal
