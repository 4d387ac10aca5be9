#include "tests/stress/checked_disk.h"

#include <pthread.h>

#include <array>
#include <chrono>
#include <string_view>
#include <thread>

#include "tests/stress/failure.h"

namespace cairn::stress {
namespace {

bool is_thread_named(std::string_view ending) {
  std::array<char, 16> name{};
  ::pthread_getname_np(::pthread_self(), name.data(), name.size());
  return !ending.empty() && std::string_view(name.data()).ends_with(ending);
}

std::uint64_t mixed(std::uint64_t word) {
  word = (word ^ word >> 30) * 0xbf58476d1ce4e5b9;
  word = (word ^ word >> 27) * 0x94d049bb133111eb;
  return word ^ word >> 31;
}

}  // namespace

/// A thread earns its pauses by working, so that one with many small calls still gets ahead.
void Delays::pause() {
  using Clock = std::chrono::steady_clock;
  thread_local Clock::time_point next_pause;
  if (life_.delay_one_in == 0 || is_stopped_.load(std::memory_order_relaxed)) return;
  const std::uint64_t cast = mixed(dice_.fetch_add(1, std::memory_order_relaxed));
  if (cast % life_.delay_one_in != 0 || Clock::now() < next_pause) return;
  Dice dice(cast);
  const bool is_long = dice.one_in(100) && is_thread_named(life_.slow_thread);
  const std::chrono::microseconds pause{is_long ? dice.between(1'000'000, 3'000'000)
                                                : dice.of_any_size(1, life_.delay_us_max)};
  std::this_thread::sleep_for(pause);
  next_pause = Clock::now() + (is_long ? std::chrono::microseconds{}
                                       : pause * static_cast<int>(life_.work_percent) / 100);
}

class CheckedDisk::CheckedFile final : public wal::File {
 public:
  CheckedFile(CheckedDisk& disk, std::string name, std::unique_ptr<wal::File> file)
      : path(std::move(name)), disk_(disk), file_(std::move(file)) {}
  ~CheckedFile() override {
    const std::lock_guard lock(disk_.mutex_);
    disk_.written_.erase(this);
  }
  CheckedFile(const CheckedFile&) = delete;
  CheckedFile& operator=(const CheckedFile&) = delete;

  wal::Result<std::size_t> read_at(std::uint64_t offset,
                                   std::span<char> out) const noexcept override {
    return disk_.delayed([&] { return file_->read_at(offset, out); });
  }
  wal::Result<void> write_at(std::uint64_t offset, std::span<const char> bytes) noexcept override {
    return change([&] { return file_->write_at(offset, bytes); });
  }
  wal::Result<void> write_uncached(std::uint64_t offset,
                                   std::span<const std::string_view> pieces) noexcept override {
    return change([&] { return file_->write_uncached(offset, pieces); });
  }
  wal::Result<void> allocate(std::uint64_t size) noexcept override {
    return change([&] { return file_->allocate(size); });
  }
  wal::Result<void> truncate(std::uint64_t size) noexcept override {
    return change([&] { return file_->truncate(size); });
  }
  wal::Result<void> sync() noexcept override {
    return disk_.delayed([&] { return disk_.syncs_ ? file_->sync() : wal::Result<void>(); });
  }
  wal::Result<std::uint64_t> size() const noexcept override { return file_->size(); }

  std::string path;  // under the disk's mutex; it does not change after the removal
  std::atomic<bool> is_removed{false};

 private:
  template <class Call>
  wal::Result<void> change(Call call) {
    return disk_.delayed([&] {
      if (is_removed) fail(path + " is written after its removal");
      return call();
    });
  }

  CheckedDisk& disk_;
  const std::unique_ptr<wal::File> file_;
};

void CheckedDisk::refuse_if_written(const std::string& path, const char* deed) const {
  for (const CheckedFile* file : written_)
    if (!file->is_removed && file->path == path) fail(path + " is " + deed + " while it is in use");
}

wal::Result<std::unique_ptr<wal::File>> CheckedDisk::open(const std::string& path,
                                                          wal::OpenMode mode) noexcept {
  return delayed([&]() -> wal::Result<std::unique_ptr<wal::File>> {
    const std::lock_guard lock(mutex_);
    if (mode == wal::OpenMode::kCreateTruncate || mode == wal::OpenMode::kCreateInPlace)
      refuse_if_written(path, "emptied");
    auto opened = disk_.open(path, mode);
    if (!opened) return opened;
    auto file = std::make_unique<CheckedFile>(*this, path, std::move(*opened));
    if (mode != wal::OpenMode::kRead) written_.insert(file.get());
    return std::unique_ptr<wal::File>(std::move(file));
  });
}

wal::Result<void> CheckedDisk::rename(const std::string& from, const std::string& to,
                                      wal::RenameMode mode) noexcept {
  return delayed([&] {
    const std::lock_guard lock(mutex_);
    refuse_if_written(to, "replaced");
    const wal::Result<void> done = disk_.rename(from, to, mode);
    if (!done && done.error() == boost::system::errc::file_exists)
      fail(from + " is renamed to " + to + ", which exists");
    for (CheckedFile* file : written_)
      if (done && !file->is_removed && file->path == from) file->path = to;
    return done;
  });
}

wal::Result<void> CheckedDisk::remove(const std::string& path) noexcept {
  return delayed([&] {
    const std::lock_guard lock(mutex_);
    const wal::Result<void> done = disk_.remove(path);
    for (CheckedFile* file : written_)
      if (done && file->path == path) file->is_removed = true;
    return done;
  });
}

}  // namespace cairn::stress
