#include "wal/process.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstddef>
#include <utility>
#include <vector>

#include "wal/port/mutex.h"

namespace cairn::wal {
namespace {

constexpr std::size_t kDescriptors = 65'536;

// The identity of the file or socket behind each registered descriptor, or 0. It reveals a
// descriptor that has been closed and whose number has been reused.
std::array<std::atomic<std::uint64_t>, kDescriptors> files_of_ours;
std::atomic<std::size_t> descriptors_end{0};
std::atomic<std::uint32_t> forks{0};

std::uint64_t file_behind(int descriptor) noexcept {
  struct stat st {};
  if (::fstat(descriptor, &st) != 0) return 0;
  return (static_cast<std::uint64_t>(st.st_ino) << 16 ^ static_cast<std::uint64_t>(st.st_dev)) | 1;
}

/// Runs in the child after a fork, so it must call nothing that takes a lock.
void in_child() {
  ++forks;
  const std::size_t end = descriptors_end.exchange(0);
  for (std::size_t i = 0; i < end; ++i) {
    const std::uint64_t file = files_of_ours[i].exchange(0);
    const int descriptor = static_cast<int>(i);
    if (file != 0 && file_behind(descriptor) == file) ::close(descriptor);
  }
}

void watch_forks() noexcept {
  static const int watched = ::pthread_atfork(nullptr, nullptr, in_child);
  (void)watched;  // This fails only without memory; children then keep their descriptors.
}

}  // namespace

BlockedSignals::BlockedSignals() noexcept {
  sigset_t blocked;
  sigfillset(&blocked);
  for (const int left : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT, SIGPROF})
    sigdelset(&blocked, left);
  ::pthread_sigmask(SIG_BLOCK, &blocked, &before_);
}

BlockedSignals::~BlockedSignals() {
  ::pthread_sigmask(SIG_SETMASK, &before_, nullptr);
}

MadeHere::MadeHere() noexcept : process_(forks) {
  watch_forks();
}

bool MadeHere::elsewhere() const noexcept {
  return process_ != forks.load(std::memory_order_relaxed);
}

void keep_for_good(std::shared_ptr<const void> object) {
  static port::Mutex mutex;
  static auto* const kept = new std::vector<std::shared_ptr<const void>>;  // never destroyed
  const std::lock_guard lock(mutex);
  kept->push_back(std::move(object));
}

void close_in_children(int descriptor) noexcept {
  watch_forks();
  const auto place = static_cast<std::size_t>(descriptor);
  if (place >= kDescriptors) return;
  files_of_ours[place] = file_behind(descriptor);
  std::size_t end = descriptors_end;
  while (end <= place && !descriptors_end.compare_exchange_weak(end, place + 1)) {
  }
}

void reserve_standard_descriptors() noexcept {
  for (int standard = 0; standard <= STDERR_FILENO; ++standard) {
    if (::fcntl(standard, F_GETFD) != -1) continue;
    int placeholder = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (placeholder < 0) placeholder = ::open("/", O_RDONLY | O_CLOEXEC);  // as in a chroot
    if (placeholder > STDERR_FILENO) ::close(placeholder);  // Another thread was faster.
  }
}

int move_above_standard(int descriptor) noexcept {
  if (descriptor < 0 || descriptor > STDERR_FILENO) return descriptor;
  const int moved = ::fcntl(descriptor, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  const int error = errno;
  ::close(descriptor);
  errno = error;
  return moved;
}

}  // namespace cairn::wal
