#include "wal/read_retries.h"

#include <array>
#include <new>

namespace cairn::wal {
namespace {

/// Says whether a read failed with EIO, or another code for a medium or integrity error.
bool is_medium_error(const Result<std::size_t>& read) {
  if (read) return false;
  const int code = read.error().value();
#ifdef EUCLEAN
  if (code == EUCLEAN || code == ENODATA) return true;
#endif
  return code == EIO || code == EBADMSG || code == EILSEQ;
}

}  // namespace

class ReadRetries::RetriedFile final : public File {
 public:
  RetriedFile(ReadRetries& disk, std::string path, std::unique_ptr<File> below)
      : disk_(disk), path_(std::move(path)), below_(std::move(below)) {}

  Result<std::size_t> read_at(std::uint64_t offset, std::span<char> out) const noexcept override {
    const Result<std::size_t> got = disk_.read(*below_, offset, out);
    try {
      if (!got && is_bad_place(got.error())) disk_.note(path_, {offset, out.size()});
    } catch (const std::bad_alloc&) {
      return system_error(ENOMEM);
    }
    return got;
  }
  Result<void> write_at(std::uint64_t offset, std::span<const char> bytes) noexcept override {
    return below_->write_at(offset, bytes);
  }
  Result<void> write_uncached(std::uint64_t offset,
                              std::span<const std::string_view> pieces) noexcept override {
    return below_->write_uncached(offset, pieces);
  }
  Result<void> allocate(std::uint64_t size) noexcept override { return below_->allocate(size); }
  Result<void> sync() noexcept override { return below_->sync(); }
  Result<std::uint64_t> size() const noexcept override { return below_->size(); }
  Result<void> truncate(std::uint64_t size) noexcept override { return below_->truncate(size); }

 private:
  ReadRetries& disk_;
  const std::string path_;
  const std::unique_ptr<File> below_;
};

Result<std::unique_ptr<File>> ReadRetries::open(const std::string& path, OpenMode mode) noexcept {
  auto file = below_.open(path, mode);
  if (!file) return file;
  try {
    std::string name = path;
    return std::make_unique<RetriedFile>(*this, std::move(name), std::move(*file));
  } catch (const std::bad_alloc&) {
    return file;  // `file` has not been moved from, and works without retries.
  }
}

/// Reads with retries. Reports damage (EBADMSG) only if a read fails between two successful probes
/// of the disk, so that neither the beginning nor the end of an outage looks like damage.
Result<std::size_t> ReadRetries::read(const File& file, std::uint64_t offset,
                                      std::span<char> out) noexcept {
  Result<std::size_t> got = file.read_at(offset, out);
  for (int probes = 0; is_medium_error(got); ++probes) {
    if (probes == 2) return system_error(EBADMSG);
    got = file.read_at(offset, out);
    if (is_medium_error(got) && !disk_works()) return system_error(EIO);
  }
  return got;
}

/// Writes, syncs and reads a probe file. The sync reaches the device, unlike a cached read.
bool ReadRetries::disk_works() noexcept {
  const std::lock_guard one_at_a_time(probing_);
  const auto file = below_.open(probe_path_, OpenMode::kCreateTruncate);
  if (!file) return false;
  std::array<char, 1> byte{'p'};
  const bool works = (*file)->write_at(0, byte) && (*file)->sync() && (*file)->read_at(0, byte);
  (void)below_.remove(probe_path_);
  return works;
}

void ReadRetries::note(const std::string& path, const Place& place) {
  const std::lock_guard lock(mutex_);
  if (bad_places_.size() < kBadPlacesMax) bad_places_[path] = place;
}

std::map<std::string, ReadRetries::Place> ReadRetries::take_bad_places() {
  const std::lock_guard lock(mutex_);
  return std::exchange(bad_places_, {});
}

bool ReadRetries::is_still_bad(const std::string& path, const Place& place) {
  const auto file = below_.open(path, OpenMode::kRead);
  if (!file) return false;
  std::string bytes(place.bytes, '\0');
  const Result<std::size_t> got = read(**file, place.offset, bytes);
  return !got && is_bad_place(got.error());
}

}  // namespace cairn::wal
