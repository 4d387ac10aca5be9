#include "tests/stress/checked_disk.h"

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <csignal>
#include <string_view>
#include <thread>

#include "tests/stress/failure.h"
#include "tests/stress/reach.h"

namespace cairn::stress {
namespace {

using Clock = std::chrono::steady_clock;
constexpr auto kRelaxed = std::memory_order_relaxed;

std::string thread_name() {
  std::array<char, 16> name{};
  ::pthread_getname_np(::pthread_self(), name.data(), name.size());
  return name.data();
}

bool is_store_thread() {
  thread_local const bool is_named_so = thread_name().starts_with("cairn");
  return is_named_so;
}

bool has_low_priority() {
  return ::getpriority(PRIO_PROCESS, 0) >
         ::getpriority(PRIO_PROCESS, static_cast<id_t>(::getpid()));
}

std::uint64_t mixed(std::uint64_t word) {
  word = (word ^ word >> 30) * 0xbf58476d1ce4e5b9;
  word = (word ^ word >> 27) * 0x94d049bb133111eb;
  return word ^ word >> 31;
}

}  // namespace

void Delays::pause() {
  if (is_stopped_.load(kRelaxed)) return;
  if (life_.hold_max != milliseconds{}) hold_now_and_then();
  if (life_.delay_one_in != 0) sleep_now_and_then();
}

std::uint64_t Delays::roll() {
  return mixed(dice_.fetch_add(1, kRelaxed));
}

/// Holds one of the store's threads until another thread gives way. As on a busy machine, threads
/// often start late, and those of low priority wait longest.
void Delays::hold_now_and_then() {
  const auto draw_steps = [this] { return Dice(roll()).of_any_size(10, 20'000); };
  thread_local std::uint64_t steps_left = roll() % 2 == 0 ? 1 : draw_steps();
  if (!is_store_thread() || --steps_left != 0) return;
  steps_left = draw_steps();
  const std::uint64_t releases = releases_.load(kRelaxed);
  const Clock::time_point deadline = Clock::now() + life_.hold_max * (has_low_priority() ? 20 : 1);
  held_.fetch_add(1, kRelaxed);
  while (releases_.load(kRelaxed) == releases && !is_stopped_.load(kRelaxed) &&
         Clock::now() < deadline)
    std::this_thread::sleep_for(milliseconds{1});
  held_.fetch_sub(1, kRelaxed);
}

void Delays::give_way() {
  thread_local const bool gives_way = is_store_thread() && roll() % 4 != 0;
  if (!gives_way || held_.load(kRelaxed) == 0) return;
  releases_.fetch_add(1, kRelaxed);
  std::this_thread::sleep_for(life_.hold_max);
}

/// A thread earns its pauses by working, so that one with many small calls still gets ahead.
void Delays::sleep_now_and_then() {
  thread_local Clock::time_point next_pause;
  const std::uint64_t cast = roll();
  if (cast % life_.delay_one_in != 0 || Clock::now() < next_pause) return;
  Dice dice(cast);
  const bool is_long =
      dice.one_in(100) && !life_.slow_thread.empty() && thread_name().ends_with(life_.slow_thread);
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
    if (is_of_log_) std::this_thread::sleep_for(disk_.log_sync_delay_.load(kRelaxed));
    if (is_of_database_ && disk_.syncs_until_stop_.fetch_sub(1, kRelaxed) == 1)
      (void)std::raise(SIGSTOP);
    return disk_.delayed([&] { return disk_.syncs_ ? file_->sync() : wal::Result<void>(); });
  }
  wal::Result<std::uint64_t> size() const noexcept override { return file_->size(); }

  std::string path;  // under the disk's mutex; it does not change after the removal
  std::atomic<bool> is_removed{false};

 private:
  const bool is_of_database_ = path.ends_with(".ldb") || path.find("/MANIFEST") != path.npos;

  template <class Call>
  wal::Result<void> change(Call call) {
    return disk_.delayed([&]() -> wal::Result<void> {
      if (is_removed) fail(path + " is written after its removal");
      if (const int error = disk_.error_for(*this)) return wal::system_error(error);
      return call();
    });
  }

  const bool is_of_log_ = path.find("/wal/") != std::string::npos;
  CheckedDisk& disk_;
  const std::unique_ptr<wal::File> file_;
};

void CheckedDisk::fail_writes(const std::string& directory, int error) {
  const std::lock_guard lock(mutex_);
  failing_directory_ = directory + '/';
  write_error_ = error;
}

int CheckedDisk::error_for(const CheckedFile& file) {
  const int error = write_error_.load(std::memory_order_relaxed);
  if (error == 0) return 0;
  const std::lock_guard lock(mutex_);
  if (!file.path.starts_with(failing_directory_)) return 0;
  reach(error == EIO ? "EIO" : "ENOSPC");
  return error;
}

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
    if (path.find("/wal/archive-") != std::string::npos) reach("log archived");
    auto file = std::make_unique<CheckedFile>(*this, path, std::move(*opened));
    if (mode != wal::OpenMode::kRead) written_.insert(file.get());
    return std::unique_ptr<wal::File>(std::move(file));
  });
}

wal::Result<void> CheckedDisk::rename(const std::string& from, const std::string& to,
                                      wal::RenameMode mode) noexcept {
  delays_->give_way();
  return delayed([&] {
    const std::lock_guard lock(mutex_);
    refuse_if_written(to, "replaced");
    if (to.find("/MANIFEST-") != std::string::npos) reach("manifest compacted");
    const wal::Result<void> done = disk_.rename(from, to, mode);
    if (!done && done.error() == boost::system::errc::file_exists)
      fail(from + " is renamed to " + to + ", which exists");
    for (CheckedFile* file : written_)
      if (done && !file->is_removed && file->path == from) file->path = to;
    return done;
  });
}

wal::Result<void> CheckedDisk::remove(const std::string& path) noexcept {
  delays_->give_way();
  return delayed([&] {
    const std::lock_guard lock(mutex_);
    const wal::Result<void> done = disk_.remove(path);
    for (CheckedFile* file : written_)
      if (done && file->path == path) file->is_removed = true;
    return done;
  });
}

}  // namespace cairn::stress
