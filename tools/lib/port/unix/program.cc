#include "tools/lib/port/program.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include "wal/port/system.h"

namespace cairn::tools {
namespace {

/// Users are given by number, which means the same inside and outside a container.
std::string foreign_owner_text(const std::filesystem::path& path) {
  struct stat about {};
  if (::stat(path.c_str(), &about) != 0 || about.st_uid == ::geteuid() ||
      ::access(path.c_str(), R_OK | W_OK) == 0 || errno != EACCES)
    return "";
  return "; " + path.string() + " belongs to " +
         (about.st_uid == 0 ? "root" : "user " + std::to_string(about.st_uid)) +
         ", but kvd runs as user " + std::to_string(::geteuid());
}

}  // namespace

std::vector<std::string> program_arguments(int argc, char** argv) {
  return {argv + 1, argv + argc};
}

void prepare_standard_streams() {
  // open() takes the lowest free number.
  int descriptor = ::open("/dev/null", O_RDWR);
  while (descriptor >= 0 && descriptor <= STDERR_FILENO) descriptor = ::open("/dev/null", O_RDWR);
  if (descriptor >= 0) ::close(descriptor);
}

std::size_t write_to_stream(int descriptor, std::string_view text) {
  std::size_t written = 0;
  while (written < text.size()) {
    const ssize_t n = ::write(descriptor, text.data() + written, text.size() - written);
    if (n > 0) {
      written += static_cast<std::size_t>(n);
    } else if (n < 0 && errno == EAGAIN) {  // another process made the shared file non-blocking
      pollfd room{descriptor, POLLOUT, 0};
      ::poll(&room, 1, -1);
    } else if (n == 0 || errno != EINTR) {
      break;
    }
  }
  return written;
}

// PR_SET_DUMPABLE would also lock out the same user's debugger, profiler and monitoring.
void forbid_core_dumps() {
  // A limit of 0 does not hold for a core that goes to a pipe, but Linux takes 1 to mean none.
  rlimit limit{};
  if (::getrlimit(RLIMIT_CORE, &limit) == 0) {
    limit.rlim_cur = std::min<rlim_t>(1, limit.rlim_max);
    ::setrlimit(RLIMIT_CORE, &limit);
  }
  port::leave_memory_out_of_core_files();
}

// Once a process has threads, each doubling of the kernel's table of descriptors stops the thread
// that needs it for a grace period. A burst of connections would do that to the loop several times.
void grow_descriptor_table(std::size_t file_limit) {
  constexpr std::size_t kDescriptorsMax = 32768;  // The table then takes 256 KiB.
  const int highest = static_cast<int>(std::min(file_limit, kDescriptorsMax)) - 1;
  if (const int copy = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, highest); copy >= 0) close(copy);
}

std::string advice_on_owner(const std::string& data_dir) {
  namespace fs = std::filesystem;
  std::error_code unknown;
  const fs::path dir = fs::absolute(data_dir, unknown);
  fs::path nearest = dir;
  while (nearest.has_relative_path() && !fs::exists(nearest, unknown))
    nearest = nearest.parent_path();
  std::string found = foreign_owner_text(nearest);
  for (fs::recursive_directory_iterator
           entry(dir, fs::directory_options::skip_permission_denied, unknown),
       end;
       found.empty() && entry != end; entry.increment(unknown))
    if (entry->path().filename() != "lost+found") found = foreign_owner_text(entry->path());
  if (found.empty()) return found;
  return found + (nearest == dir ? ": run" : ": create the directory, and run") + " chown -R " +
         std::to_string(::geteuid()) + ":" + std::to_string(::getegid()) + " " + dir.string();
}

}  // namespace cairn::tools
