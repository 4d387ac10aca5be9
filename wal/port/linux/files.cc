#include "wal/port/files.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>

namespace cairn::port {

int sync_data(int file) noexcept {
  return ::fdatasync(file);
}

int sync_all(int file) noexcept {
  return ::fsync(file);
}

int sync_file_system(int file) noexcept {
  return ::syncfs(file);
}

int bypass_cache(int file, bool bypass) noexcept {
  return ::fcntl(file, F_SETFL, bypass ? O_DIRECT : 0);
}

int allocate(int file, std::int64_t size) noexcept {
  return ::fallocate(file, 0, 0, size);
}

/// Sets NOCOW on btrfs. Other file systems have no such flag: they always write in place, or never.
void write_in_place(int file) noexcept {
  struct statfs kind {};
  if (::fstatfs(file, &kind) != 0 || kind.f_type != BTRFS_SUPER_MAGIC) return;
  int flags = 0;
  if (::ioctl(file, FS_IOC_GETFLAGS, &flags) != 0) return;
  flags |= FS_NOCOW_FL;
  (void)::ioctl(file, FS_IOC_SETFLAGS, &flags);
}

/// Tries to take a write lease, which Linux grants only if nobody else has the file open. It
/// releases the lease at once, because a lease break would raise a signal.
bool is_open_only_here(int file) noexcept {
  if (::fcntl(file, F_SETLEASE, F_WRLCK) != 0) return false;
  (void)::fcntl(file, F_SETLEASE, F_UNLCK);
  return true;
}

/// Treats EPERM as unsupported too, because a seccomp filter may return it for an unknown call.
int rename_without_replacing(int from_directory, const char* from, int to_directory,
                             const char* to) noexcept {
  if (::syscall(SYS_renameat2, from_directory, from, to_directory, to, RENAME_NOREPLACE) == 0)
    return 0;
  if (errno == EINVAL || errno == ENOSYS || errno == EPERM) errno = ENOTSUP;
  return -1;
}

int open_pipe(std::array<int, 2>& ends) noexcept {
  return ::pipe2(ends.data(), O_CLOEXEC);
}

/// Nothing to do: Linux sends SIGPIPE to the writing thread, which blocks it.
void suppress_sigpipe(int /*file*/) noexcept {}

}  // namespace cairn::port
