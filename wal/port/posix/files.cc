#include "wal/port/files.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

namespace cairn::port {

int sync_data(int file) noexcept {
  return sync_all(file);
}

int sync_all(int file) noexcept {
#ifdef __APPLE__
  // On macOS fsync() leaves the bytes in the drive's cache. Fall back to it only if the file system
  // does not support F_FULLFSYNC; a flush that has failed stays an error.
  if (::fcntl(file, F_FULLFSYNC) == 0) return 0;
  if (errno != ENOTSUP && errno != ENOTTY && errno != EINVAL) return -1;
#endif
  return ::fsync(file);
}

int sync_file_system(int /*file*/) noexcept {
  ::sync();
  return 0;
}

int bypass_cache(int /*file*/, bool /*bypass*/) noexcept {
  errno = ENOTSUP;
  return -1;
}

int allocate(int /*file*/, std::int64_t /*size*/) noexcept {
  errno = ENOTSUP;
  return -1;
}

void write_in_place(int /*file*/) noexcept {}

bool is_open_only_here(int /*file*/) noexcept {
  return false;
}

int rename_without_replacing(int /*from_directory*/, const char* /*from*/, int /*to_directory*/,
                             const char* /*to*/) noexcept {
  errno = ENOTSUP;
  return -1;
}

int open_pipe(std::array<int, 2>& ends) noexcept {
  if (::pipe(ends.data()) != 0) return -1;
  for (const int end : ends) (void)::fcntl(end, F_SETFD, FD_CLOEXEC);
  return 0;
}

void suppress_sigpipe([[maybe_unused]] int file) noexcept {
#ifdef __APPLE__
  // Disable SIGPIPE on the descriptor: macOS sends it to the process, so any thread may get it.
  (void)::fcntl(file, F_SETNOSIGPIPE, 1);
#endif
}

}  // namespace cairn::port
